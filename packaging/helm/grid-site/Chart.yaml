apiVersion: v2
name: grid-site
description: The grid site daemon, configured by a GridNetwork
type: application
version: 0.1.10
appVersion: 0.1.10
kubeVersion: ">=1.26.0-0"
