apiVersion: v2
name: waiter
description: Runs HTTP services when, and only when, there is traffic.
type: application
version: 0.7.0
appVersion: 0.7.0
