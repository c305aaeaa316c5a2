"""Copies the manual, which is written to be read in the repository, into a project for Zensical: stage.py DIRECTORY"""

import json
import os
import re
import shutil
import sys
from pathlib import Path

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[2]
DOCS = ROOT / "docs"
LINK = re.compile(r"(?<=\]\()[^)#:\s]+(?=(?:#[^)]*)?\))")
ITEM = re.compile(r"(?:-|\d+\.) ")
UNSEARCHED = "---\nsearch: {exclude: true}\n---\n"


def uri(path):
    """Returns the place of a file in the site. A linked file outside docs/ gets a page under repository/."""
    if path.is_relative_to(DOCS):
        return str(path.relative_to(DOCS))
    return f"repository/{path.relative_to(ROOT)}".removesuffix(".md") + ".md"


def navigation():
    """Returns the parts and pages of the index, from its headings and table rows."""
    parts = [{"Contents": "README.md"}]
    for part in re.split(r"^## ", (DOCS / "README.md").read_text(), flags=re.M)[1:]:
        rows = re.findall(r"^\| \[([^]]+)\]\(([^)#]+)\)", part, re.M)
        parts.append({part.splitlines()[0]: [{title: uri((DOCS / link).resolve())} for title, link in rows]})
    return parts


def pages():
    """Yields the path and the converted text of each page, and of each file that a page links to."""
    pending = sorted(DOCS.rglob("*.md"))
    seen = set(pending)

    def relink(source, link):
        target = (source.parent / link).resolve()
        if not target.exists():
            sys.exit(f"{source.relative_to(ROOT)} links to {link}, which does not exist")
        if target not in seen and not target.is_relative_to(DOCS):
            seen.add(target)
            pending.append(target)
        return os.path.relpath(uri(target), os.path.dirname(uri(source)) or ".")

    while pending:
        path = pending.pop()
        if path.suffix == ".md":
            text = path.read_text().replace("```\n\n```text\n", '```\n\n```text title="Output"\n')
            yield path, search_options(path) + LINK.sub(lambda m: relink(path, m[0]), convert_lists(text))
        else:
            yield path, source_page(path)


def search_options(path):
    """Returns front matter that keeps the pages for contributors out of the search."""
    return "" if path.is_relative_to(DOCS) and path.parent.name != "contributing" else UNSEARCHED


def source_page(path):
    """Shows a source file, or the names in a directory. The search leaves it out."""
    body = "\n".join(sorted(entry.name for entry in path.iterdir())) if path.is_dir() else path.read_text()
    return f"{UNSEARCHED}# {path.relative_to(ROOT)}\n\n````{path.suffix[1:]}\n{body}\n````\n"


def convert_lists(text):
    """Converts CommonMark's lists to Python-Markdown's, which need a blank line before items and an indent of four."""
    lines, indents, fenced = [], [], False
    for line in text.splitlines():
        content = line.lstrip(" ")
        indent = len(line) - len(content)
        while content and not fenced and indents and indent < indents[-1]:
            indents.pop()
        converted = "    " * len(indents) + line[indents[-1] if indents else 0 :]
        if content.startswith("```"):
            fenced = not fenced
        elif not fenced and (item := ITEM.match(content)):
            lines.append("")
            indents.append(indent + item.end())
        lines.append(converted)
    return "\n".join(lines)


if __name__ == "__main__":
    project = Path(sys.argv[1])
    shutil.copytree(DOCS, project / "docs", ignore=shutil.ignore_patterns("*.go"))
    shutil.copy(HERE / "site.css", project / "docs")
    for page, text in pages():
        file = project / "docs" / uri(page)
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text)
    (project / "mkdocs.yml").write_text(f"{(HERE / 'site.yml').read_text()}nav: {json.dumps(navigation())}\n")
