import t from 'tap'
import { mockApi } from './support/mock-api.ts'

for (const [forgettable, isRepeated, forgets] of [
  [true, true, true],
  [true, false, false],
  [false, true, false],
])
  t.test(
    `a refused removal is given up only if it is forgettable (${forgettable}) and repeated (${isRepeated})`,
    async t => {
      const refusal = { message: 'Kubernetes answered with 403', forgettable }
      const directory = {
        token: 'wiki',
        owner: 'al',
        state: 'removing',
        host: 'kubernetes/team',
        path: 'claim',
        refusal,
      }
      let isForgotten = false
      const command = await mockApi(t, ({ method, url = '' }, response) => {
        isForgotten ||= url.includes('forget=true')
        response.end(
          JSON.stringify(method === 'GET' ? [directory] : { ...directory, refusal: isRepeated ? refusal : undefined }),
        )
      })
      const { code, stdout, stderr } = await command.runHere(['data', 'remove', 'wiki', '--timeout', '0'])
      t.strictSame([code === 0, isForgotten], [forgets, forgets])
      t.equal(stderr.includes('repeat this command'), !forgets)
      t.match(stderr + stdout, /403.*kubectl -n team delete pvc claim/s)
    },
  )
