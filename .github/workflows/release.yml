# Publishes the packages and the chart when a tag such as v0.8.0 is pushed. CONTRIBUTING.md has the setup. It has never been run.
name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  test:
    uses: ./.github/workflows/ci.yml

  publish:
    needs: test
    runs-on: ubuntu-latest
    timeout-minutes: 45
    permissions:
      contents: write
      # For the token that NuGet exchanges for a key.
      id-token: write
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0
      - uses: actions/setup-dotnet@v6
        with:
          global-json-file: global.json

      - name: Check that the tag is on main and names the version
        run: |
          git merge-base --is-ancestor HEAD origin/main
          test "$GITHUB_REF_NAME" = "v$(dotnet msbuild src/Orleans.Raft -getProperty:Version)"

      - uses: azure/setup-helm@v5
      - run: bash eng/pack.sh

      # The key is valid for an hour, so it is fetched after the packing.
      - id: login
        uses: NuGet/login@v1
        with:
          user: ${{ secrets.NUGET_USER }}
      - run: dotnet nuget push "artifacts/packages/*.nupkg" --source nuget.org --api-key "$NUGET_API_KEY" --skip-duplicate
        env:
          NUGET_API_KEY: ${{ steps.login.outputs.NUGET_API_KEY }}
      - run: gh release create "$GITHUB_REF_NAME" artifacts/packages/* --notes "See CHANGELOG.md."
        env:
          GH_TOKEN: ${{ github.token }}
