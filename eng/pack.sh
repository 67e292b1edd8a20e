#!/usr/bin/env bash
# Writes all that a release publishes to artifacts/packages: a package for each project in src, and the chart. Needs helm.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

bash eng/check-flaky.sh

# By folder, because the solution lacks the Aspire package.
for project in src/*/*.csproj; do
  dotnet pack "$project" -c Release -p:ContinuousIntegrationBuild=true -o artifacts/packages
done
helm package deploy/chart --version "$(dotnet msbuild src/Orleans.Raft -getProperty:Version)" --destination artifacts/packages
