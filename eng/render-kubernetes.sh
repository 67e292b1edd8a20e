#!/usr/bin/env bash
# Prints deploy/kubernetes.yaml, which is rendered from the chart. Needs helm.
#
#   bash eng/render-kubernetes.sh > deploy/kubernetes.yaml
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
cat <<'HEAD'
# Three silos in three zones, with backups and without certificates. docs/deployment.md has the procedures, and the commands
# that create the two Secrets. In your copy, CHANGE the image, the memory, and the size and the storageClassName of the volume.
# For anything else, render the chart with your own values. eng/render-kubernetes.sh renders this file.
HEAD
helm template shop deploy/chart --show-only templates/network.yaml --show-only templates/silos.yaml \
  --set image=shop:1,existingSecret=shop,backups.secret=shop-backups |
  grep -v -e '^# Source: ' -e '^$' | tail -n +2
