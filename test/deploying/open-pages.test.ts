// Too long for CI, and it installs frameworks from the npm registry. In CI, `../routing/version-addresses.test.ts` and
// `packages/router/test/old-assets.test.ts` ask for old assets.
import { join } from 'node:path'
import { eventually, startWaiter } from '@waiter/testkit'
import t from 'tap'
import { createCommandLine } from '../../packages/cli/test/support/command-line.ts'
import { type Files, writeFiles } from '../../packages/cli/test/support/folders.ts'
import { startBrowser } from '../support/browser.ts'
import { missing } from '../support/programs.ts'

/** Each application has a button, whose click loads the code that shows `lazy VERSION`. */
const APPLICATIONS: Record<string, (version: number) => Files> = {
  vite: version => ({
    'package.json': { type: 'module', scripts: { build: 'vite build' }, devDependencies: { vite: '7' } },
    'index.html': '<body><script type="module" src="/main.js"></script></body>',
    'main.js': `const button = document.body.appendChild(document.createElement('button'))
      button.id = 'ready'
      button.onclick = () => import('./lazy.js')`,
    'lazy.js': `import './lazy.css'; document.body.append('lazy ${version}')`,
    'lazy.css': `body { margin: ${version}px }`,
  }),
  sveltekit: version => ({
    'package.json': {
      type: 'module',
      scripts: { build: 'vite build' },
      devDependencies: {
        '@sveltejs/adapter-node': '5',
        '@sveltejs/kit': '2',
        '@sveltejs/vite-plugin-svelte': '6',
        svelte: '5',
        vite: '7',
      },
    },
    'svelte.config.js': "import adapter from '@sveltejs/adapter-node'; export default { kit: { adapter: adapter() } }",
    'vite.config.js': "import { sveltekit } from '@sveltejs/kit/vite'; export default { plugins: [sveltekit()] }",
    'src/app.html': '<html><head>%sveltekit.head%</head><body><div>%sveltekit.body%</div></body></html>',
    'src/routes/+page.svelte': `<script>
      import { browser } from '$app/environment'
      import { goto } from '$app/navigation'
      </script>{#if browser}<button id="ready" onclick={() => goto('/lazy')}>Go</button>{/if}`,
    'src/routes/lazy/+page.svelte': `<p>lazy ${version}</p><style>p { margin: ${version}px }</style>`,
  }),
  // The App Router reloads the page by itself when a navigation reaches another build, so this is the Pages Router.
  next: version => ({
    'package.json': {
      scripts: { build: 'next build', start: 'next start' },
      dependencies: { next: '16', react: '19', 'react-dom': '19' },
    },
    'pages/index.js': `import Router from 'next/router'
      import { useEffect, useState } from 'react'
      export default function Home() {
        const [id, setId] = useState()
        useEffect(() => setId('ready'), [])
        return <button id={id} onClick={() => Router.push('/lazy')}>Go</button>
      }`,
    'pages/lazy.js': `export default function Lazy() { return <p>lazy ${version}</p> }`,
  }),
}

t.setTimeout(3_600_000)
const skip = missing('chromium')

for (const [name, filesOf] of Object.entries(APPLICATIONS))
  t.test(`${name}: a tab that is two deployments old loads a lazy route`, { skip, timeout: 1_200_000 }, async t => {
    const waiter = await startWaiter({ args: ['--nodes', '2', '--workers', '1'] })
    t.teardown(() => waiter.stop())
    const { runHere, directory, remove } = createCommandLine(waiter.url)
    t.teardown(remove)
    const deploy = async (version: number): Promise<void> => {
      writeFiles(join(directory, name), filesOf(version))
      const { code, stderr } = await runHere(['deploy', name, '--watch-secs', '0'])
      if (code !== 0) throw new Error(stderr)
    }
    await deploy(1)
    const browser = await startBrowser([])
    t.teardown(() => browser.close())
    const tab = await browser.open(`http://${name}.localhost:${waiter.ports[1]}/`)
    const until = (expression: string) => eventually(() => tab.evaluate(expression), expression, { timeoutMs: 120_000 })
    await until("document.getElementById('ready') ? (window.isFirstLoad = true) : undefined")
    await deploy(2)
    await deploy(3)

    const answers: { readonly url: string; readonly status: number | string }[] = []
    await tab.call('Network.enable', {})
    tab.on<{ response: (typeof answers)[0] }>('Network.responseReceived', ({ response }) => answers.push(response))
    tab.on<{ errorText: string }>('Network.loadingFailed', ({ errorText }) =>
      answers.push({ url: '', status: errorText }),
    )
    await tab.evaluate("document.getElementById('ready').click()")
    t.equal(await until('document.body.innerText.match(/lazy \\d/)?.[0]'), 'lazy 1')
    t.equal(await tab.evaluate('window.isFirstLoad'), true, 'the page has not reloaded')
    const files = answers.filter(({ url }) => !url.endsWith('/favicon.ico'))
    t.strictSame(new Set(files.map(({ status }) => status)), new Set([200]), files.map(({ url }) => url).join(' '))
    t.notMatch(JSON.stringify(await waiter.api('/apps')), 'WAITER_PINNED_VERSION', 'no old code has started')
  })
