'use strict'
// kafkajs at a door with TLS and logins; secured_test.go says what its arguments and lines mean.

const fs = require('fs')
const { Kafka, logLevel } = require('kafkajs')
const { say, must } = require('./roles.js')

const [address, ca, cert, key, user, password] = process.argv.slice(2)

function open(way, secret = password, more = {}) {
  const c = { brokers: [address], logLevel: logLevel.ERROR, connectionTimeout: 30000, ssl: { ca: [fs.readFileSync(ca)] } }
  if (way === 'certificate') Object.assign(c.ssl, { cert: fs.readFileSync(cert), key: fs.readFileSync(key) })
  else c.sasl = { mechanism: way.toLowerCase(), username: user, password: secret }
  return new Kafka({ ...c, ...more })
}

async function using(client, f) {
  try {
    await client.connect()
    return await f(client)
  } finally {
    await client.disconnect()
  }
}

const write = (kafka, topic, value) => using(kafka.producer(), (p) => p.send({ topic, messages: [{ value }] }))

async function work(way) {
  const kafka = open(way)
  const topic = `${user}.${way}`
  await using(kafka.admin(), async (a) => must(await a.createTopics({ topics: [{ topic, numPartitions: 1 }] }), 'not made'))
  await write(kafka, topic, way)
  await using(kafka.consumer({ groupId: topic, maxWaitTimeInMs: 50 }), async (c) => {
    await c.subscribe({ topic, fromBeginning: true })
    const m = await new Promise((resolve, reject) => {
      c.run({ autoCommit: false, eachMessage: async ({ message }) => resolve(message) }).catch(reject)
    })
    await c.commitOffsets([{ topic, partition: 0, offset: '1' }])
    say('ok', m.value)
  })
}

const refused = (what, promise) => promise.catch((e) => say(what, e.name, e.message))

async function play() {
  for (const way of ['SCRAM-SHA-256', 'SCRAM-SHA-512', 'PLAIN', 'certificate']) {
    await work(way)
    if (way !== 'certificate') await refused('wrong ' + way, write(open(way, 'not-' + password), 'vault', 'x'))
  }
  await refused('denied', write(open('PLAIN'), 'vault', 'x'))
  await refused('plaintext', write(open('PLAIN', password, { ssl: false, retry: { retries: 0 } }), 'vault', 'x'))
}

play().then(() => process.exit(0), (e) => {
  console.error(e)
  process.exit(1)
})
