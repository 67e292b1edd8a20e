apiVersion: v2
name: orleans-raft
description: Runs the silos of an Orleans application that keeps its state with Orleans.Raft.
type: application
version: 0.8.0
# For the preStop hook "sleep".
kubeVersion: ">=1.30.0-0"
