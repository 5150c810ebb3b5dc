# Copyright The Holdfast Authors.
# SPDX-License-Identifier: Apache-2.0
#
# Carries out every import of a fence agent, also those whose failure the agent hides until it needs the library.
import ast
import sys

# fence_gce needs it only for the parameter stackdriver_logging, and goes on without it.
OPTIONAL = "import google.cloud.logging.handlers"


def visit(node):
    if isinstance(node, (ast.Import, ast.ImportFrom)):
        if ast.unparse(node) != OPTIONAL:
            exec(ast.unparse(node), {})
    elif isinstance(node, ast.If) and "version_info" in ast.unparse(node.test):
        for child in node.body:  # the other branch is for Python 2
            visit(child)
    elif not isinstance(node, ast.ExceptHandler):  # a handler falls back to an older library
        for child in ast.iter_child_nodes(node):
            visit(child)


sys.path.append("/usr/share/fence")
with open(sys.argv[1]) as source:
    visit(ast.parse(source.read()))
