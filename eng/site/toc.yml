- name: Manual
  href: docs/
  topicHref: docs/index.md
- name: Troubleshooting
  href: docs/troubleshooting.md
- name: API reference
  href: api/
- name: Changelog
  href: CHANGELOG.md
