import t from 'tap'
import type { ApiCall, ApiParts } from '../src/api-context.ts'
import { DashboardRoutes } from '../src/dashboard/dashboard-routes.ts'

t.test('the dashboard is loaded again after a failure', async t => {
  let attempts = 0
  const overview = () => Promise.reject(new Error(`attempt ${++attempts}`))
  const routes = new DashboardRoutes({ overview } as unknown as ApiParts)
  for (const message of ['attempt 1', 'attempt 2']) await t.rejects(routes.showPage({} as ApiCall), { message })
})
