apiVersion: v2
name: andyx
description: Andy X, a distributed streaming platform
type: application
# tools/packages replaces both versions with that of the project.
version: 0.0.0
appVersion: 0.0.0
# Node ids come from the pod index label, which Kubernetes sets from version 1.28 on.
kubeVersion: ">=1.28.0-0"
