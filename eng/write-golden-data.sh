#!/usr/bin/env bash
# Writes the golden data of a release: bash eng/write-golden-data.sh COMMIT [cluster|events|vouchers|labels|patches|accounts]... The product is that
# commit's, unchanged; only the program that drives it comes from this working copy: test/ClusteringSilo/Golden*.cs for "cluster", or else
# test/ReleaseSilo. "events" needs release 0.2.0 or later, "vouchers" 0.3.0, "labels" 0.4.0, "patches" 0.5.0, and "accounts" 0.7.0. Needs git, zip and the .NET SDK.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
commit=$(git rev-parse --short=7 "${1:?name the commit of the release}^{commit}")
version=$(git show "$commit:Directory.Build.props" | sed -n 's|.*<Version>\(.*\)</Version>.*|\1|p')
shift
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

mkdir "$work/source"
git archive "$commit" | tar -x -C "$work/source"
cp global.json "$work/source"
mkdir -p "$work/source/test/ReleaseSilo"
cp test/ReleaseSilo/*.cs* "$work/source/test/ReleaseSilo"
cp test/ClusteringSilo/Golden*.cs "$work/source/test/ClusteringSilo"
echo 'await ClusteringSilo.GoldenCluster.RunAsync(args[1]);' >"$work/source/test/ClusteringSilo/Program.cs"

for kind in "${@:-cluster}"; do
  archive=$PWD/test/Orleans.Raft.Cluster.Tests/Provider/Golden/$kind-$version.zip
  [ ! -e "$archive" ] || { echo "$archive exists, and golden data is never written again" >&2; exit 1; }
  [ "$kind" = cluster ] && program=ClusteringSilo || program=ReleaseSilo
  silo=$work/source/test/$program/bin/Release/$program.dll
  [ -e "$silo" ] || dotnet build "$work/source/test/$program" -c Release --nologo -v q -p:RollForward=Major -p:AppendTargetFrameworkToOutputPath=false \
    -p:RunAnalyzers=false -p:EnforceCodeStyleInBuild=false -p:TreatWarningsAsErrors=false

  # The program ends by SIGKILL, after it has written the list of what the data holds.
  mkdir "$work/$kind"
  dotnet "$silo" "$kind" "$work/$kind" || [ -s "$work/$kind/expected.tsv" ]
  # RocksDB's LOG files are diagnostics.
  (cd "$work/$kind" && zip -q -r -9 -X "$archive" . -x '*/LOG' '*/LOG.old.*')
  ls -l "$archive"
done
