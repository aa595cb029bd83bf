import t, { type Test } from 'tap'
import { mockApi } from './support/mock-api.ts'

/** Runs a rollback against a Waiter that cuts the first call, after `onCut` has written the token or not. */
async function rollBack(t: Test, onCut: (write: (user: string) => void) => void) {
  const history = [{ etag: 'E-bad', user: 'al', version: 'bad' }]
  const write = (user: string) => void history.unshift({ etag: `E-${history.length}`, user, version: 'good' })
  let calls = 0
  const command = await mockApi(t, ({ method, url = '', headers }, response) => {
    const call = `${method} ${url.split('?')[0]}`
    const answer = (status: number, body: unknown) =>
      void response.writeHead(status, { etag: history[0]!.etag }).end(JSON.stringify(body))
    if (call === 'GET /waiter-auth') return void response.end('al')
    if (call === 'GET /token') return answer(200, { cmd: 'serve', version: history[0]!.version })
    if (call === 'GET /token-versions') return answer(200, history)
    if (call !== 'POST /token-rollback') return answer(404, {})
    if (++calls === 1) {
      onCut(write)
      return void response.destroy()
    }
    if (headers['if-match'] !== history[0]!.etag) return answer(412, { 'waiter-error': { message: 'It has changed' } })
    write('al')
    answer(200, history[0])
  })
  return { ...(await command.runHere(['rollback', 'shop'])), writes: history.length - 1 }
}

t.test('a rollback whose answer is lost is written once, or the command says how to find out', async t => {
  const [written, unwritten, foreign] = await Promise.all([
    rollBack(t, write => write('al')),
    rollBack(t, () => undefined),
    rollBack(t, write => write('bo')),
  ])
  for (const result of [written, unwritten]) t.match(result, { code: 0, stdout: /back to version good/, writes: 1 })
  t.match(foreign, { code: 1, stderr: /may have been written.*waiter history shop\n.*only if .*E-bad/, writes: 1 })
})
