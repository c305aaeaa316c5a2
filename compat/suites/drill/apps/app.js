// The drill's applications on KafkaJS. See ../doc.go.
const readline = require('readline')
const { setTimeout: sleep } = require('timers/promises')
const { Kafka } = require('kafkajs')

const keys = 60

const tuned = {
  client: { requestTimeout: 2000 },
  producer: { metadataMaxAge: 3000 },
  consumer: { sessionTimeout: 6000, heartbeatInterval: 1000, maxWaitTimeInMs: 500, retry: { retries: 0 } },
}

// Sends to all partitions in one call, and repeats a failed call. The client's own retry skips a partition whose new leader
// has already responded to that call, and reports success.
async function startBatches(kafka, topic) {
  const producer = kafka.producer({ retry: { retries: 0 } })
  await producer.connect()

  const due = []
  return async n => {
    if (due.push(n) < 3) return

    const numbers = due.splice(0)
    const messages = numbers.map(value => ({ partition: value % 3, value }))
    while (!await producer.send({ topic, messages }).catch(error => console.error(topic, error.message))) {
      await sleep(300)
    }
    numbers.forEach(value => console.log(`${topic} sent ${value}`))
  }
}

// Sends all that is due in one call, and waits for it, because concurrent calls have no order.
async function startKeyed(brokers, topic) {
  const producer = new Kafka({ brokers }).producer()
  await producer.connect()

  const due = []
  let sending = false
  return async n => {
    due.push(n)
    if (sending) return

    sending = true
    while (due.length > 0) {
      const numbers = due.splice(0)
      const messages = numbers.map(value => ({ key: `${value % keys}`, value }))
      await producer.send({ topic, messages }).then(
        () => numbers.forEach(value => console.log(`${topic} sent ${value}`)),
        error => numbers.forEach(value => console.log(`${topic} failed ${value} ${error.message}`)))
    }
    sending = false
  }
}

// Starts an application, and returns its function that sends a number.
async function start(brokers, topic, groupId) {
  if (topic.includes('.keyed')) return startKeyed(brokers, topic)

  const settings = topic.includes('.tuned') ? tuned : {}
  const kafka = new Kafka({ brokers, clientId: topic, ...settings.client })

  const rack = topic.includes('.rack') ? { rackId: 'c' } : {}
  const consumer = kafka.consumer({ groupId, ...rack, ...settings.consumer })
  await consumer.connect()
  await consumer.subscribe({ topic, fromBeginning: true })
  await consumer.run({ eachMessage: async ({ message }) => console.log(`${topic} read ${message.value}`) })

  if (topic.includes('.batch')) return startBatches(kafka, topic)

  const producer = kafka.producer(settings.producer)
  await producer.connect()
  return n => producer.send({ topic, messages: [{ partition: n % 3, value: n }] }).then(
    () => console.log(`${topic} sent ${n}`),
    error => console.log(`${topic} failed ${n} ${error.message}`))
}

async function main(brokers, ...apps) {
  const senders = await Promise.all(apps.map(app => start(brokers.split(','), ...app.split(','))))
  for await (const n of readline.createInterface({ input: process.stdin })) {
    senders.forEach(send => send(n))
  }
  process.exit()
}

main(...process.argv.slice(2))
