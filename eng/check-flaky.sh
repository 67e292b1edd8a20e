#!/usr/bin/env bash
# Fails while a test in test/flaky.txt has no cause: one in ten rare failures has been a bug in the product.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

open=$(awk -F '|' '!/^#/ && /[^ \t\r]/ && $3 !~ /[A-Za-z]/' test/flaky.txt)
[ -z "$open" ] || { printf '%s\n' "Find the cause of these flaky tests, and enter it in test/flaky.txt:" "$open" >&2; exit 1; }
