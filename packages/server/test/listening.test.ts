import t from 'tap'
import { loadSettings } from '../src/config/load-settings.ts'
import { requireDistinctPorts, withUsableAddresses } from '../src/listening.ts'

async function resolve(host: string, code?: string): Promise<readonly (string | undefined)[]> {
  const variables = {
    WAITER_HOST: host,
    WAITER_CLUSTER_CONFIG: `{ host: "${host.slice(1, -1)}" }`,
  }
  const listen = async (): Promise<void> => {
    if (code !== undefined) throw Object.assign(new Error(code), { code })
  }
  const settings = await withUsableAddresses(loadSettings(undefined, variables), listen)
  return [settings.host, settings['cluster-config'].host]
}

t.test(':: becomes 0.0.0.0 only if the kernel has no IPv6, and brackets are removed', async t => {
  t.strictSame(await resolve('[::]'), ['::', '::'])
  t.strictSame(await resolve('[::]', 'EMFILE'), ['::', '::'])
  t.strictSame(await resolve('[::]', 'EAFNOSUPPORT'), ['0.0.0.0', '0.0.0.0'])
  t.strictSame(await resolve('[::1]', 'EAFNOSUPPORT'), ['::1', '::1'])
})

t.test("a public port is no node's other port", async t => {
  const ports = { port: 9091, securePort: 9443, publicPort: 9093 }
  t.throws(() => requireDistinctPorts(ports, 3), /public-port 9093 is too close to port 9091/)
  t.throws(() => requireDistinctPorts({ ...ports, publicPort: 9443 }, 1), /too close to port 9443/)
  t.doesNotThrow(() => requireDistinctPorts(ports, 2))
  t.doesNotThrow(() => requireDistinctPorts({ port: 0, securePort: undefined, publicPort: 0 }, 3))
})
