# Publishes the packages and the chart when a tag such as v0.4.0 is pushed. It needs the secret NUGET_API_KEY, and has never been run.
name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: write

jobs:
  test:
    permissions:
      contents: read
    uses: ./.github/workflows/ci.yml

  publish:
    needs: test
    runs-on: ubuntu-latest
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
      - uses: actions/setup-dotnet@v4
        with:
          global-json-file: global.json

      - name: Check that the tag is on main and names the version
        run: |
          git merge-base --is-ancestor HEAD origin/main
          test "$GITHUB_REF_NAME" = "v$(dotnet msbuild src/Orleans.Raft -getProperty:Version)"

      - uses: azure/setup-helm@v4
      - run: bash eng/pack.sh
      - run: dotnet nuget push "artifacts/packages/*.nupkg" --source nuget.org --api-key "$NUGET_API_KEY" --skip-duplicate
        env:
          NUGET_API_KEY: ${{ secrets.NUGET_API_KEY }}
      - run: gh release create "$GITHUB_REF_NAME" artifacts/packages/* --notes "See CHANGELOG.md."
        env:
          GH_TOKEN: ${{ github.token }}
