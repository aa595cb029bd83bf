// Runs on the machine's own Node (20 or newer): plain JavaScript, no dependencies.

/** The programs behind `npm run KIND -- NAME`, as `NAME: [file, purpose]`. */
export const TOOLS = {
  bench: {
    applications: ['benchmarks/applications/main.ts', "whether other people's applications work, and keep their data"],
    'cold-start': ['benchmarks/cold-start/main.ts', "how long a first request takes, and Waiter's share of it"],
    containers: ['benchmarks/containers/main.ts', 'a cold start on Docker and Podman, beside a start by hand'],
    dashboard: ['benchmarks/dashboard/main.ts', 'what 100 viewers cost with 10,000 tokens'],
    deploy: ['benchmarks/deploy/main.ts', "how long waiter deploy takes, and a router's memory in a large upload"],
    differential: ['benchmarks/differential/main.ts', 'how odd requests fare in Waiter, nginx and HAProxy'],
    dockerfiles: ['benchmarks/dockerfiles/main.ts', 'how many Dockerfiles of a folder are accepted'],
    footprint: ['benchmarks/footprint/main.ts', 'the CPU time of a start, and the memory of an idle Waiter'],
    growth: ['benchmarks/growth/main.ts', 'whether a write costs more when ten times as much is stored'],
    h2: ['benchmarks/h2/main.ts', 'CPU per HTTP/2 request beside HAProxy and nginx'],
    history: ['benchmarks/history/main.ts', 'what the history of 500 busy services costs the leader'],
    hosts: ['benchmarks/hosts/main.ts', 'three hosts in network namespaces are cut off, killed and healed'],
    knative: ['benchmarks/knative/main.ts', 'Waiter beside Knative Serving on one real cluster'],
    kubernetes: ['benchmarks/kubernetes/main.ts', 'cold starts, 5,000 pods and an API outage, on the test double'],
    leader: ['benchmarks/leader/main.ts', 'one leader with 10,000 services and 100 routers'],
    'live-scaling': ['benchmarks/live-scaling/main.ts', 'one trace of 20 minutes, live and in the simulator'],
    mesos: ['benchmarks/mesos/main.ts', 'how soon a new leader has reconciled 1,000 Mesos tasks'],
    'no-tuning': ['benchmarks/no-tuning/main.ts', 'timely answers without settings, beside the best fixed settings'],
    proxy: ['benchmarks/proxy/main.ts', 'CPU per request beside nginx and HAProxy'],
    'proxy-counts': ['benchmarks/proxy-counts/main.ts', 'instructions, allocations and system calls per request'],
    standby: ['benchmarks/standby/main.ts', 'how much waiting a memory budget for standby saves'],
    step: ['benchmarks/step/main.ts', 'how soon the leader reacts to a burst'],
    turns: ['benchmarks/turns/main.ts', 'how long requests wait when only one of two services fits'],
    upgrade: ['test/upgrade-hosts.test.ts', 'three hosts are upgraded under traffic'],
  },
  sim: {
    cluster: ['packages/server/test/simulation/main.ts', 'routers, leaders and a scheduler under faults'],
    gossip: ['packages/gossip/simulation/command/main.ts', 'the gossip library under faults'],
    'no-tuning': ['benchmarks/no-tuning/simulated/main.ts', 'services without settings, in random overloads'],
    raft: ['packages/raft-ts/simulation/command/main.ts', 'the consensus library under faults'],
    scaling: ['benchmarks/scaling/main.ts', 'cost and waiting time of the scaling policies'],
    tokens: ['packages/server/test/simulation/tokens/main.ts', 'writes of tokens in a whole cluster under faults'],
    verdicts: ['benchmarks/verdicts/main.ts', 'how many good and how many bad versions are withdrawn'],
  },
  // These run as `npm run test:NAME`.
  real: {
    marathon: ['test/platforms/marathon/real-main.ts', 'the scheduler contract and the scenario on your Marathon'],
    mesos: ['test/platforms/mesos/real-main.ts', 'the scheduler contract and the scenario on your Mesos'],
  },
  test: {
    cluster: ['test/cluster/test-main.ts', 'Waiter, installed by Helm on a real Kubernetes cluster'],
    containers: ['test/containers/rig/test-main.ts', 'Waiter on real Docker and real Podman'],
  },
  chaos: {
    composite: ['test/platforms/composite/chaos-main.ts', 'kills Waiter while a token moves to another platform'],
    kubernetes: ['test/platforms/kubernetes/chaos-main.ts', 'kills Waiter after each call to the Kubernetes API'],
    marathon: ['test/platforms/marathon/chaos-main.ts', 'kills Waiter after each call to Marathon'],
    mesos: ['test/platforms/mesos/chaos-main.ts', 'kills Waiter after each call to Mesos'],
    raft: ['packages/raft-ts/simulation/chaos/main.ts', 'kills, pauses and partitions three Raft processes'],
    redis: ['benchmarks/redis-chaos/main.ts', 'kills, pauses and fails over Redis during writes'],
    'single-instance': ['test/single-instance/chaos-main.ts', 'updates and restarts SQLite during writes'],
    soak: ['benchmarks/soak/main.ts', 'half an hour of leaving clients, slow readers and killed instances'],
  },
}
