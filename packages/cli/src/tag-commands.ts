import { Option } from 'commander'
import { orFolderToken, type Run, type WaiterCommand } from './add-command.ts'

/** Adds `waiter tag`. */
export function addTagCommands(program: WaiterCommand): void {
  const tag = program.add('tag', 'give a version a lasting name and address').alias('tags')
  const load = () => import('./commands/tags.ts')
  const addToTag = (usage: string, meaning: string, run: Run) => tag.add(usage, meaning).runs(orFolderToken(run))
  addToTag(
    'set <token> <tag> [version]',
    'set or move a tag; without a version, it names the latest one',
    async (context, token, name, version, options) => (await load()).setTag(context, { token, name, version }, options),
  )
    .addOption(new Option('--open', "let the token's callers use it (the default for a new tag)").conflicts('closed'))
    .option('--closed', 'let only those use it who may change the token')
    .option('--expire-after <time>', 'remove it after this time without requests: 12h, 30d or never')
  addToTag('list [token]', 'list the tags, with their versions and addresses', async (context, token, options) =>
    (await load()).listTags(context, token, options),
  ).alias('ls')
  addToTag('open <token> <tag>', "let the token's callers use a tag", async (context, token, name, options) =>
    (await load()).changeTag(context, { token, name }, { ...options, open: true }),
  )
  addToTag(
    'close <token> <tag>',
    'keep a tag for those who may change the token',
    async (context, token, name, options) =>
      (await load()).changeTag(context, { token, name }, { ...options, closed: true }),
  )
  addToTag(
    'expire <token> <tag> <time>',
    'remove a tag after a time without requests: 12h, 30d or never',
    async (context, token, name, expireAfter, options) =>
      (await load()).changeTag(context, { token, name }, { ...options, expireAfter }),
  )
  addToTag('remove <token> <tag>', 'remove a tag; its callers get 404', async (context, token, name, options) =>
    (await load()).removeTag(context, { token, name }, options),
  )
    .alias('rm')
    .option('--break-links', 'also if the links of other tokens name it')
  for (const command of tag.commands) command.withFormats()
}
