import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import { eventually, freePort } from '@waiter/testkit'
import t from 'tap'
import { helloService, postToken } from '../support/services.ts'
import { createHosts } from '../support/several-hosts.ts'

/** The TCP ports of a host, counted from its `--cluster-port`: gRPC, Raft, lending and gossip. */
const PORT_OFFSETS = [0, 1, 20, 21]

t.test('the bytes between two hosts contain no value of env', async t => {
  const hosts = createHosts(t)
  const firstPort = await freePort()
  const streams: Buffer[][] = []
  /** Lets a host listen behind a relay on its advertised address, which records both directions. */
  const behindRelay = async (advertised: string, host: string) => {
    for (const port of PORT_OFFSETS.map(offset => firstPort + offset)) {
      const relay = createServer({ noDelay: true }, near => {
        const far = connect({ host, port, noDelay: true })
        for (const [from, to] of [
          [near, far],
          [far, near],
        ] as const) {
          const chunks: Buffer[] = []
          streams.push(chunks)
          from.on('data', (chunk: Buffer) => chunks.push(chunk))
          from.on('error', () => to.destroy()).pipe(to)
        }
      })
      await once(relay.listen(port, advertised), 'listening')
      t.teardown(() => void relay.close())
    }
    return { config: { 'cluster-config': { host, port: firstPort } } }
  }
  const a = await hosts.start('a', [], ['--nodes', '1'], await behindRelay('127.0.0.10', '127.0.0.20'))
  const b = await hosts.start('b', [a], [], await behindRelay('127.0.0.11', '127.0.0.21'))

  const value = randomBytes(256).toString('hex')
  for (const [writer, reader, token] of [
    [a, b, 'from-a'],
    [b, a, 'from-b'],
  ] as const) {
    await postToken(writer, token, helloService(token, { env: { PASSWORD: value } }))
    const { env } = await eventually(() => reader.api(`/token?token=${token}`), `the token ${token}`)
    t.equal(env.PASSWORD, value, `${token} has reached the other host`)
  }

  const recorded = streams.map(chunks => Buffer.concat(chunks)).filter(bytes => bytes.length > 0)
  t.equal(recorded.filter(bytes => bytes.includes(value.slice(0, 32))).length, 0, 'no stream contains the value')
  t.strictSame([...new Set(recorded.map(bytes => bytes[0]))], [0x16], 'every stream begins with a TLS handshake')
})
