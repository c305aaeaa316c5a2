apiVersion: v2
name: sluice
description: Kafka-compatible log broker
type: application
# make dist sets both versions.
version: 0.0.0-devel
appVersion: 0.0.0-devel
# node.id comes from the label apps.kubernetes.io/pod-index.
kubeVersion: ">=1.28.0-0"
