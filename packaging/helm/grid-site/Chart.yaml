apiVersion: v2
name: grid-site
description: The grid site daemon, configured by a GridNetwork
type: application
version: 0.3.0
appVersion: 0.3.0
kubeVersion: ">=1.26.0-0"
