// nats.js at a door with TLS and logins: the piece that nats_test.go describes.
const { connect } = require('@nats-io/transport-node')
const { jetstream, jetstreamManager } = require('@nats-io/jetstream')

const timeout = 30_000
const [servers, caFile, certFile, keyFile, user, pass] = process.argv.slice(2)
const ways = { password: { tls: { caFile }, user, pass }, certificate: { tls: { caFile, certFile, keyFile } } }

async function main () {
  for (const [way, login] of Object.entries(ways)) {
    const nc = await connect({ servers, timeout, ...login })
    const js = jetstream(nc, { timeout })
    const jsm = await jetstreamManager(nc, { timeout })
    const name = `${user}-${way}`
    await jsm.streams.add({ name, subjects: [`${user}.${way}`] })
    await js.publish(`${user}.${way}`, way)
    await jsm.consumers.add(name, { durable_name: name, ack_policy: 'explicit' })
    const m = await (await js.consumers.get(name, name)).next({ expires: timeout })
    await m.ackAck({ timeout })
    console.log('ok', m.string())
    await nc.close()
  }
  await connect({ servers, timeout, ...ways.password, pass: `not-${pass}` }).then((nc) => nc.close(), (e) => console.log('wrong', String(e)))
}

main().catch((e) => { console.error(e); process.exit(1) })
