import t from 'tap'
import { renderHeader } from '../src/index.ts'
import { createPairing, PAIRINGS } from './relay/support.ts'

const FROM = 'shop---v1.example.com'

for (const [from, to] of PAIRINGS)
  t.test(`${from} to ${to}: a host is renamed in the fields that name it, and nowhere else`, async t => {
    const pairing = await createPairing(t, from, to)
    pairing.handler = ({ headers }, response) => response.end(JSON.stringify(headers))
    pairing.overrides = {
      renamedHost: { from: FROM, to: 'shop.example.com' },
      extraRequestHead: renderHeader('x-forwarded-host', FROM),
    }
    const headers = {
      [from === 'h1' ? 'Host' : ':authority']: 'Shop---V1.example.com:8443',
      origin: `https://${FROM}`,
      referer: 'https://elsewhere.example.com/',
      'x-origin': FROM,
    }
    const seen = JSON.parse(String((await pairing.ask({ headers, body: Buffer.from('hello') })).body))
    t.strictSame(
      [seen.host ?? seen[':authority'], seen.origin, seen['x-forwarded-host'], seen.referer, seen['x-origin']],
      ['shop.example.com:8443', 'https://shop.example.com', 'shop.example.com', headers.referer, FROM],
    )
  })
