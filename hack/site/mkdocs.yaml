# hack/site/build says how this is used. The navigation comes from docs/README.md, through hooks.py.
site_name: Holdfast # hooks.py adds the version
repo_url: https://github.com/holdfast-dev/holdfast
repo_name: holdfast-dev/holdfast
docs_dir: ../../out/site-source
site_dir: ../../out/site
strict: true
hooks: [hooks.py]
theme:
  name: material
  font: false # fonts would come from another server
  icon: {logo: material/anchor, repo: fontawesome/brands/github}
  features: [content.code.copy, navigation.footer, navigation.top, search.highlight]
  palette:
  - {media: "(prefers-color-scheme: light)", scheme: default, primary: blue grey}
  - {media: "(prefers-color-scheme: dark)", scheme: slate, primary: blue grey}
extra_css: [assets/site.css]
plugins: [search, offline]
extra:
  polyfills: [assets/iframe-worker.js] # search needs it in a page that is opened as a file
markdown_extensions:
- tables
- toc: {permalink: true, slugify: !!python/object/apply:pymdownx.slugs.slugify {kwds: {case: lower}}} # the anchors of GitHub
- pymdownx.highlight
- pymdownx.superfences:
    custom_fences: [{name: mermaid, class: mermaid, format: !!python/name:pymdownx.superfences.fence_code_format ''}]
validation:
  anchors: warn
  omitted_files: warn
not_in_nav: |
  /docs/adr/
  /docs/contributing/
