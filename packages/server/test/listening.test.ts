import t from 'tap'
import { loadSettings } from '../src/config/load-settings.ts'
import { withUsableAddresses } from '../src/listening.ts'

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
