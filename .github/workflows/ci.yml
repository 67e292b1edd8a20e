name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  test:
    strategy:
      fail-fast: false
      matrix:
        # Together, all parts that test/run has.
        parts: [quick storage, waiting other, alone, light, heavy]
    runs-on: ubuntu-latest
    # .ci/run installs Debian packages, and some tests need root to mount small file systems.
    container:
      image: debian:bookworm
      options: --privileged --init
    timeout-minutes: 90
    steps:
      - name: Install git and what the .NET SDK needs
        run: |
          apt-get update -qq
          apt-get install -y -qq --no-install-recommends ca-certificates curl git libicu72 procps
          git config --global --add safe.directory "$GITHUB_WORKSPACE"

      - uses: actions/checkout@v4
        with:
          # The upgrade tests build earlier releases from the history.
          fetch-depth: 0
          # For a pull request, test its own commits: the subject of GitHub's merge commit is too long for .ci/run.
          ref: ${{ github.event.pull_request.head.sha }}

      - uses: actions/setup-dotnet@v4
        with:
          global-json-file: global.json

      # .ci/run installs the tests' S3 server with it.
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
          micromamba-binary-path: /usr/local/bin/micromamba

      - run: bash .ci/run ${{ matrix.parts }}

      - name: Keep the logs and test results
        if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: test-results ${{ matrix.parts }}
          path: |
            artifacts/*.log
            artifacts/tests
            artifacts/slow-tests
