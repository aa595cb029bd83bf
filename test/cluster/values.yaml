# How the installation of `npm run test:cluster` differs from the chart's defaults.
objectNamespaceSelector: waiter.internal/objects=true
control:
  # The test cluster's DNS returns an old address for at most 5 s.
  minReadySeconds: 8
  # In a drain, all pods must fit on one node with two cores.
  resources: { requests: { cpu: 150m } }
router:
  resources: { requests: { cpu: 150m } }
config:
  # The cluster reaches no public registry.
  scheduler-config: { kubernetes: { release-image: "registry.test/node:26" } }
