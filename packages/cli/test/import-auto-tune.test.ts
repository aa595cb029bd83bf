import t from 'tap'
import { convertService } from '../src/knative/convert-service.ts'
import { listGeneralRemarks } from '../src/knative/general-remarks.ts'

function convert(containerConcurrency: number): ReturnType<typeof convertService> {
  const annotations = { 'autoscaling.knative.dev/target': '10', 'autoscaling.knative.dev/max-scale': '5' }
  const template = { metadata: { annotations }, spec: { containerConcurrency, containers: [{ image: 'shop:1' }] } }
  return convertService({ metadata: { name: 'shop' }, spec: { template } }, { objects: true, autoTune: true })
}

t.test("--auto-tune replaces Knative's autoscaler, and keeps the limits of the Service", async t => {
  const { body, notes } = convert(0)
  t.has(body, { 'auto-tune': true, 'concurrency-level': 250, 'scaling-policy': 'adaptive', 'max-instances': 5 })
  t.notMatch(JSON.stringify(body), /kpa|knative/)
  t.equal(notes.find(({ message }) => message.includes('--auto-tune'))?.kind, 'remark')
  t.equal(convert(4).body['concurrency-level'], 4)
})

t.test('an import without --auto-tune suggests it', async t => {
  t.match(listGeneralRemarks({}).join(), /add --auto-tune/)
  t.notMatch(listGeneralRemarks({ autoTune: true }).join(), /auto-tune/)
})
