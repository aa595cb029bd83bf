/** The programs by which a command shows its language. Node comes last, because projects of all languages build with it. */
const PROGRAMS = {
  python: /^(?:python[\d.]*|pip3?|uv|poetry|pipenv|gunicorn|uvicorn|daphne|hypercorn|flask|fastapi|streamlit)$/,
  go: /^go$/,
  rust: /^cargo$/,
  ruby: /^(?:ruby|bundle|rails|rackup|puma)$/,
  php: /^(?:php|composer)$/,
  java: /^(?:java|mvn|gradle|(?:\.\/)?(?:mvnw|gradlew))$/,
  node: /^(?:node|npm|npx|yarn|pnpm)$/,
} as const

export type Language = keyof typeof PROGRAMS
export const LANGUAGES = Object.keys(PROGRAMS) as readonly Language[]

/** The words that may stand before the program of a shell command. */
const PREFIX = /^(?:exec|env|time|then|else|do|if|sh|command|-\w+|\w+=.*)$/
/** The forms in which `waiter deploy` and its users name Waiter's own Node. */
const OWN_NODE = /\$\{WAITER_NODE:-node\}|\$WAITER_NODE\b/g

/** Returns the language whose programs a shell script calls, if any. A program with a path is the project's own. */
export function findLanguage(script: string): Language | undefined {
  return listLanguages(script)[0]
}

/** Whether a shell script calls Node's programs, although it gets the image of another language. */
export function needsNodeBeside(script: string): boolean {
  return listLanguages(script).indexOf('node') > 0
}

function listLanguages(script: string): readonly Language[] {
  const programs = script
    .replace(OWN_NODE, 'node')
    .split(/[;&|(){}\n]/)
    .flatMap(command => command.split(/\s+/).find(word => word !== '' && !PREFIX.test(word)) ?? [])
    .map(word => word.replace(/["']/g, ''))
  return LANGUAGES.filter(language => programs.some(name => PROGRAMS[language].test(name)))
}
