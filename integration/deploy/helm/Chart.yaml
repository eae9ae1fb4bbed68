apiVersion: v2
name: redlock-proxy
description: Redlock over several Redis masters for unchanged lock clients
type: application
version: 0.12.0
appVersion: 0.12.0
