import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { IMAGES } from '../images/test-images.ts'
import { CONTROL_PLANE_HOST, type Family, hostOf, KUBECONFIG, NETWORKS, NODES, REGISTRY, STATE } from '../layout.ts'
import { CNI_PLUGINS } from '../requirements.ts'
import { startDaemon } from './daemons.ts'

type Families = readonly [Family, ...Family[]]

export function startNodes(families: Families): void {
  // The manifests name the image `localhost/waiter`, so both names lead to the registry.
  for (const name of [REGISTRY, 'localhost']) {
    mkdirSync(`${STATE}/registries/${name}`, { recursive: true })
    writeFileSync(
      `${STATE}/registries/${name}/hosts.toml`,
      `server = "http://${REGISTRY}"\n[host."http://${REGISTRY}"]\n`,
    )
  }
  for (const node of NODES) {
    const folder = `${STATE}/${node}`
    const host = hostOf(node)
    const files = {
      addresses: families.map(family => NETWORKS[family].host(host)).join(),
      'containerd.toml': configureContainerd(folder),
      'cni/pods.conflist': JSON.stringify(configureCni(families, host)),
      'kubelet.json': JSON.stringify(configureKubelet(families, folder)),
      'kube-proxy.json': JSON.stringify(configureProxy(families, host)),
    }
    mkdirSync(`${folder}/cni`, { recursive: true })
    for (const [name, content] of Object.entries(files)) writeFileSync(`${folder}/${name}`, content)
    startDaemon(node, 'bash', [join(import.meta.dirname, '../namespaces/node.sh'), node])
  }
}

function configureContainerd(folder: string): string {
  return `version = 2
    disabled_plugins = ["io.containerd.internal.v1.opt", "io.containerd.snapshotter.v1.aufs"]
    [grpc]
      address = "${folder}/containerd.sock"
    [plugins."io.containerd.grpc.v1.cri"]
      sandbox_image = "${IMAGES.pause}"
      # Lowering the score needs CAP_SYS_RESOURCE, which root lacks on some machines.
      restrict_oom_score_adj = true
      # containerd would load a profile into the machine's kernel.
      disable_apparmor = true
      stats_collect_period = 60
    [plugins."io.containerd.grpc.v1.cri".cni]
      bin_dir = "${CNI_PLUGINS}"
      conf_dir = "${folder}/cni"
    [plugins."io.containerd.grpc.v1.cri".registry]
      config_path = "${STATE}/registries"
  `
}

function configureCni(families: Families, host: number): object {
  const ipam = {
    type: 'host-local',
    ranges: families.map(family => [{ subnet: NETWORKS[family].podsOf(host) }]),
    routes: families.map(family => ({ dst: NETWORKS[family].everything })),
  }
  return { cniVersion: '0.4.0', name: 'pods', plugins: [{ type: 'ptp', ipam }] }
}

function configureKubelet(families: Families, folder: string): object {
  return {
    apiVersion: 'kubelet.config.k8s.io/v1beta1',
    kind: 'KubeletConfiguration',
    containerRuntimeEndpoint: `unix://${folder}/containerd.sock`,
    authentication: { anonymous: { enabled: true }, webhook: { enabled: false } },
    authorization: { mode: 'AlwaysAllow' },
    clusterDNS: [NETWORKS[families[0]].host(CONTROL_PLANE_HOST)],
    clusterDomain: 'cluster.local',
    // The kubelet would set sysctls of the whole machine.
    protectKernelDefaults: true,
    oomScoreAdj: 0,
    failSwapOn: false,
    failCgroupV1: false,
    volumePluginDir: `${folder}/volume-plugins`,
    // The state of the machine's disk and memory must not decide a test.
    evictionHard: { 'memory.available': '0%' },
    imageGCHighThresholdPercent: 100,
    localStorageCapacityIsolation: false,
    // Changes of a ConfigMap or a Secret reach a pod after this time. The default is a minute.
    syncFrequency: '10s',
    registryPullQPS: 0,
  }
}

function configureProxy(families: Families, host: number): object {
  return {
    apiVersion: 'kubeproxy.config.k8s.io/v1alpha1',
    kind: 'KubeProxyConfiguration',
    clientConnection: { kubeconfig: KUBECONFIG },
    bindAddress: NETWORKS[families[0]].host(host),
    clusterCIDR: families.map(family => NETWORKS[family].pods).join(),
    mode: 'iptables',
    // With 0, kube-proxy leaves the size of the machine's connection table alone.
    conntrack: { maxPerCore: 0, min: 0 },
    oomScoreAdj: 0,
  }
}
