import t from 'tap'
import { LogPoller } from '../src/apps/log-poller.ts'

async function poll(logs, probe) {
  const calls = []
  const link = {
    leader: { isConnected: true },
    probeOutput: async queries => calls.push(`probe ${queries.length}`) && probe(queries),
    readOutput: async query => calls.push(`read ${query}`) && `lines of ${query}`,
  }
  const poller = new LogPoller({ leader: () => link, drain: { isLeaving: false } }, async () => undefined)
  return { calls, answers: await Promise.all(logs.map(log => poller.poll(log).catch(error => error.message))) }
}

const onlyBSpeaks = queries => queries.map(query => (query === 'b' ? null : 'nothing'))

t.test('idle logs share one call, and clients of one log share a read', async t => {
  t.strictSame(await poll(['a', 'b', 'c', 'b'], onlyBSpeaks), {
    calls: ['probe 3', 'read b'],
    answers: ['nothing', 'lines of b', 'nothing', 'lines of b'],
  })
})

t.test('a single log is read directly, and very many take several calls', async t => {
  t.strictSame((await poll(['a'], onlyBSpeaks)).calls, ['read a'])
  t.strictSame((await poll([...Array(70).keys()], onlyBSpeaks)).calls, ['probe 50', 'probe 20'])
})

t.test('every client gets the error of a failed call', async t => {
  t.strictSame((await poll(['a', 'b'], () => Promise.reject(new Error('no leader')))).answers, [
    'no leader',
    'no leader',
  ])
})
