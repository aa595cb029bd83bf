import t from 'tap'
import { postToken } from '../../support/services.ts'
import { IMAGES, OPEN_REGISTRY, PRIVATE_REGISTRY } from '../fixture.ts'
import { imageService, startWaiterWithEngine } from '../waiter.ts'

const waiter = await startWaiterWithEngine()
t.teardown(() => waiter.stop())

const CASES = {
  'missing-image': [
    imageService(`${OPEN_REGISTRY.name}/absent:1`),
    /registry does not have the image registry\.test:5000\/absent:1/,
  ],
  'wrong-login': [imageService(IMAGES.private), /private\.test:5001 refused the login/],
  'wrong-port': [
    imageService(IMAGES.fixedPort, { env: { PORT: '3000' }, 'grace-period-secs': 3 }),
    /listens on port 8080, not on \$PORT0 \(3000\)/,
  ],
  'exit-at-start': [imageService(IMAGES.web, { env: { EXIT_CODE: '7' } }), /exited with code 7.*the server gives up/],
  'too-little-memory': [imageService(IMAGES.web, { mem: 32, env: { EAT_MB: '200' } }), /used more than mem \(32 MiB\)/],
} as const

t.test('each reason for a failed start has its own message', async t => {
  const login = await waiter.request({
    method: 'POST',
    path: `/registry-logins?registry=${PRIVATE_REGISTRY.name}`,
    body: JSON.stringify({ ...PRIVATE_REGISTRY.login, password: 'not-the-password' }),
  })
  t.equal(login.status, 200)
  const check = async ([token, [description, message]]: [string, (typeof CASES)[keyof typeof CASES]]) => {
    await postToken(waiter, token, description)
    const answer = await waiter.request({ headers: { 'x-waiter-token': token, accept: 'application/json' } })
    t.equal(answer.status, 503, token)
    t.match(answer.text, message, token)
  }
  await Promise.all(Object.entries(CASES).map(check))
})
