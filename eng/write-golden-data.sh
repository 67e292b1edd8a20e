#!/usr/bin/env bash
# Writes the golden data of a release: bash eng/write-golden-data.sh COMMIT [events|vouchers|labels|patches]. The product is that
# commit's, unchanged; only the program that drives it comes from this working copy: test/ClusteringSilo/Golden*.cs, or else test/ReleaseSilo.
# "events" needs release 0.2.0 or later, "vouchers" 0.3.0, "labels" 0.4.0, and "patches" 0.5.0. Needs git, zip and the .NET SDK.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
commit=$(git rev-parse --short=7 "${1:?name the commit of the release}^{commit}")
version=$(git show "$commit:Directory.Build.props" | sed -n 's|.*<Version>\(.*\)</Version>.*|\1|p')
archive=$PWD/test/Orleans.Raft.Cluster.Tests/Provider/Golden/${2:-cluster}-$version.zip
[ ! -e "$archive" ] || { echo "$archive exists, and golden data is never written again" >&2; exit 1; }
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

mkdir "$work/source" "$work/data"
git archive "$commit" | tar -x -C "$work/source"
if [ -n "${2-}" ]; then
  program=ReleaseSilo
  mkdir -p "$work/source/test/$program"
  cp test/$program/*.cs* "$work/source/test/$program"
else
  program=ClusteringSilo
  cp test/$program/Golden*.cs "$work/source/test/$program"
  echo 'await ClusteringSilo.GoldenCluster.RunAsync(args[1]);' >"$work/source/test/$program/Program.cs"
fi
dotnet build "$work/source/test/$program" -c Release --nologo -v q -p:RunAnalyzers=false -p:EnforceCodeStyleInBuild=false

# The program ends by SIGKILL, after it has written the list of what the data holds.
dotnet "$work/source/test/$program/bin/Release/net10.0/$program.dll" "${2:-golden}" "$work/data" || [ -s "$work/data/expected.tsv" ]
# RocksDB's LOG files are diagnostics.
(cd "$work/data" && zip -q -r -9 -X "$archive" . -x '*/LOG' '*/LOG.old.*')
ls -l "$archive"
