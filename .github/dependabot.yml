version: 2
updates:
  - package-ecosystem: github-actions
    directory: /
    schedule:
      interval: monthly
    groups:
      actions:
        patterns: ["*"]

  - package-ecosystem: nuget
    directory: /
    schedule:
      interval: monthly
    groups:
      packages:
        patterns: ["*"]
    ignore:
      # Its version is the oldest that applications may use. The nightly job newest-orleans tries later ones.
      - dependency-name: Microsoft.Orleans.*
