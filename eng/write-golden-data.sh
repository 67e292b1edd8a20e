#!/usr/bin/env bash
# Writes the golden data of a release: bash eng/write-golden-data.sh COMMIT. The product is that commit's, unchanged; only the
# program that drives it (test/ClusteringSilo/Golden*.cs) comes from this working copy. Needs git, zip and the .NET SDK.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
commit=$(git rev-parse --short=7 "${1:?name the commit of the release}^{commit}")
archive=$PWD/test/Orleans.Raft.Cluster.Tests/Provider/Golden/cluster-$commit.zip
[ ! -e "$archive" ] || { echo "$archive exists, and golden data is never written again" >&2; exit 1; }
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

mkdir "$work/source" "$work/data"
git archive "$commit" | tar -x -C "$work/source"
cp test/ClusteringSilo/Golden*.cs "$work/source/test/ClusteringSilo"
echo 'await ClusteringSilo.GoldenCluster.RunAsync(args[0]);' >"$work/source/test/ClusteringSilo/Program.cs"
dotnet build "$work/source/test/ClusteringSilo" -c Release --nologo -v q -p:RunAnalyzers=false -p:EnforceCodeStyleInBuild=false

# The program ends by SIGKILL, after it has written the list of what the data holds.
dotnet "$work/source/test/ClusteringSilo/bin/Release/net10.0/ClusteringSilo.dll" "$work/data" || [ -s "$work/data/expected.tsv" ]
# RocksDB's LOG files are diagnostics.
(cd "$work/data" && zip -q -r -9 -X "$archive" . -x '*/LOG' '*/LOG.old.*')
ls -l "$archive"
