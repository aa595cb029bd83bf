import { type ComponentChild, h } from 'preact'
import { useLayoutEffect, useRef, useState } from 'preact/hooks'
import { notice } from '../parts/elements.ts'
import { callApi, describeFailure, Refusal } from '../state/requests.ts'

const STALE = 'The token has changed in the meantime, so nothing was done. Look at its versions again.'

export interface Action {
  readonly label: string
  readonly token: string
  readonly effect: string
  readonly path: string
  /** The etag of the token version that the user saw. Waiter refuses the action if the token has changed since. */
  readonly etag: string
}

interface ConfirmationProps {
  readonly action: Action
  onDone(): void
  onClose(): void
}

/** A dialog that asks for confirmation before it sends an action. It stays open if the action fails. */
export function Confirmation({ action, onDone, onClose }: ConfirmationProps): ComponentChild {
  const dialog = useRef<HTMLDialogElement>(null)
  const [isSent, setIsSent] = useState(false)
  const [problem, setProblem] = useState('')
  useLayoutEffect(() => dialog.current?.showModal(), [])
  const close = (): void => dialog.current?.close()
  const send = async (): Promise<void> => {
    setIsSent(true)
    try {
      await callApi(action.path, { method: 'POST', headers: { 'if-match': action.etag } })
      onDone()
      close()
    } catch (error) {
      setProblem(error instanceof Refusal && error.status === 412 ? STALE : describeFailure(error))
    }
  }
  const question = `${action.label} ${action.token}?`
  return h(
    'dialog',
    { ref: dialog, onClose, 'aria-label': question },
    h('h2', null, question),
    h('p', null, action.effect),
    problem && notice('bad', problem),
    h(
      'div',
      { class: 'tools' },
      h('button', { type: 'button', onClick: close }, isSent ? 'Close' : 'Cancel'),
      h('button', { type: 'button', class: 'primary', disabled: isSent, onClick: () => void send() }, action.label),
    ),
  )
}
