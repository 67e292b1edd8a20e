name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
  # By the release, for which the gate and the nightly tests run.
  workflow_call:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  gate:
    if: (github.event_name == 'push' && github.ref_type == 'branch') || github.event_name == 'pull_request'
    strategy:
      fail-fast: false
      matrix:
        # Together, all parts of the gate.
        parts: [quick, checks storage, waiting other, alone, light, heavy]
    runs-on: ubuntu-latest
    # .ci/run installs Debian packages, and some tests need root to mount small file systems.
    container: &debian
      image: debian:bookworm
      options: --privileged --init
    timeout-minutes: 90
    steps:
      - &tools
        name: Install git and what the .NET SDK needs
        run: |
          apt-get update -qq
          apt-get install -y -qq --no-install-recommends ca-certificates curl git libicu72 procps
          git config --global --add safe.directory "$GITHUB_WORKSPACE"

      - &checkout
        uses: actions/checkout@v7
        with:
          # The upgrade tests build earlier releases from the history.
          fetch-depth: 0
          # For a pull request, test its own commits: the subject of GitHub's merge commit is too long for .ci/run.
          ref: ${{ github.event.pull_request.head.sha }}

      - &dotnet
        uses: actions/setup-dotnet@v6
        with:
          global-json-file: global.json

      # .ci/run installs the tests' S3 server with it.
      - &micromamba
        uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
          micromamba-binary-path: /usr/local/bin/micromamba

      # The upgrade tests build the latest release, with the program that these files make up.
      - if: matrix.parts == 'alone'
        uses: actions/cache@v5
        with:
          path: /tmp/orleans-raft-releases
          key: releases-${{ hashFiles('global.json', 'test/ReleaseSilo/*.cs*', 'test/ClusteringSilo/StorageCaller.cs', 'test/*/LoopbackPorts.cs', 'test/*/Upgrade/Release.cs') }}

      - run: bash .ci/run ${{ matrix.parts }}

      - &results
        name: Keep the logs and test results
        if: failure() || hashFiles('artifacts/*tests/*/flaky') != ''
        uses: actions/upload-artifact@v7
        with:
          name: test-results ${{ github.job }} ${{ strategy.job-index }}
          path: |
            artifacts/*.log
            artifacts/tests
            artifacts/slow-tests
            test/flaky.txt

  nightly:
    if: github.ref_type == 'tag' || github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-latest
    container: *debian
    timeout-minutes: 180
    steps:
      - *tools
      - *checkout
      - *dotnet
      - *micromamba
      - run: bash .ci/run --all
      - name: Refuse a release in whose own run a test was flaky
        if: github.ref_type == 'tag'
        run: bash eng/check-flaky.sh
      - *results

  seeds:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-latest
    timeout-minutes: 120
    steps:
      - *checkout
      - *dotnet
      # No two runs of the workflow have the same number, so each night has seeds of its own.
      - run: bash test/simulate --seeds 1000 --first $((100000 + 1000 * GITHUB_RUN_NUMBER))

  # Never run so far. A failure shows what is broken there, and does not fail the night.
  platforms:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    strategy:
      fail-fast: false
      matrix:
        os: [windows-latest, macos-latest, ubuntu-24.04-arm]
    runs-on: ${{ matrix.os }}
    continue-on-error: true
    timeout-minutes: 60
    steps:
      - *checkout
      - *dotnet
      - run: bash test/run --part quick --part storage
        shell: bash

  # Shows early whether the next Orleans has changed what the silos rely on.
  newest-orleans:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    strategy:
      fail-fast: false
      matrix:
        prerelease: [false, true]
    runs-on: ubuntu-latest
    timeout-minutes: 90
    steps:
      - *checkout
      - *dotnet
      - name: Find the newest version of Orleans that the packages accept
        env:
          PRERELEASE: ${{ matrix.prerelease && '--prerelease' || '' }}
        run: |
          # With a tilde, a prerelease sorts before its release.
          newest=$(dotnet package search Microsoft.Orleans.Server --exact-match ${PRERELEASE:+"$PRERELEASE"} --format json |
            jq -r '.searchResult[].packages[].version' | grep '^10\.' | sed 's/-/~/' | sort -V | tail -n 1 | sed 's/~/-/')
          test -n "$newest"
          echo "ORLEANS_RAFT_NEWEST_ORLEANS=$newest" >>"$GITHUB_ENV"
      - name: Run the packages on it, with a kill and a rolling upgrade
        run: bash test/run OrleansVersionTests --filter OrleansVersionTests.Nothing_is_lost
      - name: Move the tests to it
        if: ${{ !cancelled() }}
        run: |
          sed -i "s|<OrleansVersion>.*<|<OrleansVersion>$ORLEANS_RAFT_NEWEST_ORLEANS<|; s|<JournalingLimit>.*<|<JournalingLimit>11.0.0<|" Directory.Packages.props
          # The pins are those of the tested release, and a newer one may need later versions.
          printf '%s\n' CentralPackageTransitivePinningEnabled=false 'NoWarn=NU1605' >>"$GITHUB_ENV"
      - run: bash test/run
        if: ${{ !cancelled() }}
      - run: bash test/run --filter "OrleansInternals|ClusterTests.A_migration"
        if: ${{ !cancelled() }}
