import { z } from 'zod'
import { optionalFlag, section, userName } from './schema-parts.ts'

export const entitlementConfig = section('Permissions ([permissions.md](permissions.md#who-may-do-what)).', {
  kind: z
    .literal('simple')
    .default('simple')
    .describe('Users manage their own services and tokens, and administrators manage all.'),
  simple: section('For the kind `simple`.', {
    administrators: z
      .array(userName)
      .max(1_024)
      .default([])
      .describe(
        'Administrators, by their whole names (`alice@example.com`). For a user of `trusted-domain`, you may ' +
          'leave out the domain (`alice`). With the authenticator `one-user`, the one user is an administrator ' +
          'too. With `api-keys`, the user who started Waiter is an administrator too.',
      ),
    'administrators-act-for-others': optionalFlag(
      'Administrators may name other users as `owner` and `run-as-user` without `update-mode=admin`, also in `x-waiter-run-as-user`. By default `true` with `one-user`, otherwise `false`.',
    ),
  }),
})
