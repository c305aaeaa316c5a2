# Zensical's settings for make site. stage.py adds the navigation.
site_name: Sluice
docs_dir: docs
site_dir: html
use_directory_urls: false
validation: {invalid_links: true, invalid_link_anchors: true}
extra_css: [site.css]
theme:
  font: false # the site loads nothing from other hosts
  features: [content.code.copy, navigation.footer, search.highlight]
  palette:
    - {media: "(prefers-color-scheme: light)", scheme: default}
    - {media: "(prefers-color-scheme: dark)", scheme: slate}
markdown_extensions:
  - pymdownx.highlight
  - pymdownx.superfences
  - sane_lists
  - tables
  - toc: {permalink: true, toc_depth: 3}
