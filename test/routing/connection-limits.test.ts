import { connect } from 'node:http2'
import { eventually, startWaiter } from '@waiter/testkit'
import t from 'tap'
import { describeService, postToken } from '../support/services.ts'

t.test('the limits of connections are configured, and the log and a metric show a full connection', async t => {
  await using waiter = await startWaiter({
    config: { 'server-options': { 'http2-streams-max': 2, 'queued-bodies-bytes-max': 0 } },
  })
  await postToken(waiter, 'never-ready', describeService('sleep 600'))
  const session = connect(waiter.url)
  try {
    for (let i = 0; i < 2; i++) {
      const stream = session.request({ ':method': 'POST', 'x-waiter-token': 'never-ready' })
      stream.on('error', () => undefined).end('queued')
    }
    await eventually(() => session.remoteSettings.initialWindowSize === 4096 || undefined, 'a narrow window')
    t.equal(session.remoteSettings.maxConcurrentStreams, 2)
    await eventually(() => waiter.log().includes('Raise server-options.http2-streams-max') || undefined, 'the warning')
    const { text } = await waiter.request({ path: '/metrics?format=prometheus' })
    t.match(text, /^waiter_http2_stream_limit_reached_total\S* 1$/m)
  } finally {
    session.destroy()
  }
})
