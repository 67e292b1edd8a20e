#!/usr/bin/env bash
# Builds the manual and the API reference into artifacts/site. Arguments go to DocFX, such as --serve.
set -euo pipefail
cd "$(dirname "$0")/../.."
root=$PWD
source=$root/artifacts/site-source

# These reference all other libraries. DocFX reads their assemblies and XML documentation.
for project in Orleans.Raft.Admin Orleans.Raft.Journaling Orleans.Raft.Testing Orleans.Raft.Migration Orleans.Raft.Backup.{S3,Azure}; do
  dotnet build "src/$project" -c Release --nologo -v quiet -p:CopyLocalLockFileAssemblies=true
done

# The pages keep their paths, and the files that they link to come with them.
rm -rf "$source" artifacts/site
mkdir -p "$source"
git ls-files -z '*.md' LICENSE docs deploy samples/{Demo,Shared,WebSilo} src/Orleans.Raft | xargs -0 cp --parents -t "$source"
cp -r eng/site/{docfx.json,filter.yml,toc.yml,template} "$source"
cd "$source"

# A link to a folder leads to its index. That is its README, or else a page with its source files.
find . -name README.md -execdir mv README.md index.md ';'
for folder in "$root"/samples/*/ "$root"/deploy/monitoring/; do
  page=${folder#"$root"/}index.md
  [ -f "$page" ] && continue
  mkdir -p "$(dirname "$page")"
  echo "# $(basename "$folder")" >"$page"
  git -C "$folder" ls-files '*.cs' '*.yaml' '*.json' | while read -r file; do
    printf '\n## %s\n\n````%s\n%s\n````\n' "$file" "${file##*.}" "$(cat "$folder$file")" >>"$page"
  done
done
find . -name '*.md' -exec sed -i -E \
  -e 's|README\.md([#)])|index.md\1|g' \
  -e 's|(\]\((\.\./)*[A-Za-z/]+)\)|\1/index.md)|g' \
  -e 's#(LICENSE|Dockerfile)/index\.md#\1#g' {} +

# The sidebar has the sections and the pages of the manual's index.
sed -n '/^## Start/,$p' docs/index.md | grep -oE '^## .*|\]\((internals/|safety/)?[a-z-]+\.md\)' | while read -r found; do
  case $found in
    '## '*) printf -- '- name: %s\n  items:\n' "${found#'## '}" ;;
    *) page=${found:2:-1} && printf '  - name: %s\n    href: %s\n' "$(sed -n '1s/^# //p' "docs/$page")" "$page" ;;
  esac
done >docs/toc.yml

# DocFX has a manifest of its own, so that restoring the repository's tools does not download it.
cd "$root/eng/site"
dotnet tool restore
dotnet docfx "$source/docfx.json" --warningsAsErrors "$@"
