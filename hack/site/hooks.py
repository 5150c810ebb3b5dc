# Copyright The Holdfast Authors.
# SPDX-License-Identifier: Apache-2.0
"""Hooks for MkDocs that make a site of pages that are written for GitHub."""

import os
import re

from mkdocs.utils import get_relative_url

LINK = re.compile(r"\]\(([^):#\s]+)(#[^)]*)?\)")

# How much a search prefers the pages below a path.
SEARCH = {
    "docs/README.md": {"exclude": True},
    "docs/adr/": {"boost": 0.3},
    "docs/contributing/": {"boost": 0.3},
    "CHANGELOG.md": {"boost": 0.3},
    "docs/reference/": {"boost": 0.6},
}


def on_config(config):
    """Show the version, and make a part of the navigation of each section of docs/README.md, with the link that begins each item of its list."""
    config.site_name += " " + os.environ["VERSION"]
    with open(os.path.join(config.docs_dir, "docs/README.md"), encoding="utf-8") as contents:
        sections = contents.read().split("\n## ")[1:]
    config.nav = [{"Holdfast": "README.md"}, {"Contents": "docs/README.md"}]
    for section in sections:
        items = re.findall(r"^ *- \[([^]]+)\]\(([^)#]+)\)", section, re.MULTILINE)
        pages = [{title.replace("`", ""): os.path.normpath("docs/" + path)} for title, path in items]
        config.nav.append({section.partition("\n")[0]: pages})


def on_page_markdown(markdown, page, config, files):
    """Lead links to source files to the repository, and rank the page."""
    for prefix, search in SEARCH.items():
        if page.file.src_uri.startswith(prefix):
            page.meta["search"] = search

    def resolve(link):
        path = os.path.normpath(os.path.join(os.path.dirname(page.file.src_uri), link[1]))
        if files.get_file_from_path(path) or not os.path.exists(path):
            return link[0]
        return f"]({config.repo_url}/blob/main/{path}{link[2] or ''})"

    return LINK.sub(resolve, markdown)


def on_post_page(html, page, config):
    """Keep the theme from asking GitHub for the repository's stars, and from downloading Mermaid."""
    html = html.replace(' data-md-component="source"', "")
    if 'class="mermaid"' not in html:
        return html
    script = get_relative_url("assets/mermaid.js", page.url)
    return html.replace("</head>", f'<script src="{script}"></script></head>', 1)
