// nats.js against the address that is given: one line for each step that gave what it must.
const assert = require('node:assert/strict')
const { connect, headers } = require('@nats-io/transport-node')
const { jetstream, jetstreamManager } = require('@nats-io/jetstream')
const { Kvm } = require('@nats-io/kv')

const timeout = 30_000
const all = ['1', '2', '3', '4', '5']

async function first (n, messages) {
  const got = []
  for await (const m of messages) {
    if (got.push(m) === n) break
  }
  return got
}

const texts = (messages) => messages.map((m) => m.string())

const steps = {
  async request ({ nc }) {
    nc.subscribe('echo.*', { queue: 'q', callback: (_, m) => m.respond(m.string().toUpperCase()) })
    assert.equal((await nc.request('echo.a', 'hello', { timeout })).string(), 'HELLO')
    await assert.rejects(nc.request('nobody', '', { timeout }), /no responders/)
  },

  async publish ({ js, jsm }) {
    await jsm.streams.add({ name: 'orders', subjects: ['orders.>'] })
    for (const n of all) {
      const note = headers()
      note.set('Note', 'a b')
      assert.equal((await js.publish(`orders.${n % 2}`, n, { msgID: n, headers: note })).seq, Number(n))
    }
    const again = await js.publish('orders.1', '1', { msgID: '1' })
    assert.deepEqual([again.seq, again.duplicate], [1, true])
  },

  async pull ({ js, jsm }) {
    await jsm.consumers.add('orders', { durable_name: 'odd', filter_subject: 'orders.1', ack_policy: 'explicit' })
    const c = await js.consumers.get('orders', 'odd')
    const got = await first(3, await c.fetch({ max_messages: 3 }))
    assert.deepEqual(got.map((m) => [m.string(), m.seq, m.headers.get('Note')]), [1, 3, 5].map((n) => [String(n), n, 'a b']))
    for (const m of got) assert.ok(await m.ackAck())
    const info = await c.info()
    assert.deepEqual([info.num_pending, info.num_ack_pending, info.ack_floor.stream_seq], [0, 0, 5])
    assert.equal(await c.next({ expires: 1000 }), null)
  },

  async redelivery ({ js, jsm }) {
    await jsm.consumers.add('orders', { durable_name: 'even', filter_subject: 'orders.0', ack_policy: 'explicit', max_ack_pending: 1 })
    const c = await js.consumers.get('orders', 'even')
    const once = await c.next()
    once.nak()
    const m = await c.next()
    assert.deepEqual([m.string(), m.info.deliveryCount], ['2', 2])
  },

  async push ({ js, jsm }) {
    await jsm.consumers.add('orders', { durable_name: 'pushed', deliver_subject: 'here', ack_policy: 'explicit' })
    const c = await js.consumers.getPushConsumer('orders', 'pushed')
    assert.deepEqual(texts(await first(5, await c.consume())), all)
  },

  async ordered ({ js }) {
    const c = await js.consumers.get('orders')
    assert.deepEqual(texts(await first(5, await c.consume())), all)
  },

  async kv ({ js }) {
    const bucket = await new Kvm(js).create('settings', { history: 3 })
    const revision = await bucket.create('colour', 'red')
    await bucket.update('colour', 'blue', revision)
    await assert.rejects(bucket.update('colour', 'green', revision), /wrong last sequence/)
    await bucket.put('size', '9')
    await bucket.delete('size')
    assert.equal((await bucket.get('colour')).string(), 'blue')
    assert.deepEqual(texts(await first(9, await bucket.history({ key: 'colour' }))), ['red', 'blue'])
    assert.deepEqual(await first(9, await bucket.keys()), ['colour'])
  },

  async manage ({ jsm }) {
    assert.equal((await jsm.streams.getMessage('orders', { seq: 4 })).string(), '4')
    await jsm.streams.purge('orders', { keep: 2 })
    const { state } = await jsm.streams.info('orders')
    assert.deepEqual([state.messages, state.first_seq, state.last_seq], [2, 4, 5])
    assert.equal(await jsm.streams.deleteMessage('orders', 4), true)
    assert.equal((await jsm.streams.info('orders')).state.messages, 1)
    assert.equal((await jsm.getAccountInfo()).streams, 2)
    await jsm.streams.delete('orders')
    await assert.rejects(jsm.streams.info('orders'), /stream not found/)
  }
}

async function main () {
  setTimeout(() => { throw new Error('a step never ended') }, 4 * timeout).unref()
  const nc = await connect({ servers: process.argv[2] })
  const clients = { nc, js: jetstream(nc, { timeout }), jsm: await jetstreamManager(nc, { timeout }) }
  for (const [name, step] of Object.entries(steps)) {
    await step(clients)
    console.log('ok', name)
  }
  await nc.close()
}

main().catch((e) => { console.error(e); process.exit(1) })
