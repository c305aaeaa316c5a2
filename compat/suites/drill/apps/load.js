// The benchmark's loads on KafkaJS. See ./start.
const { randomBytes } = require('crypto')
const readline = require('readline')
const { setTimeout: sleep } = require('timers/promises')
const { Kafka } = require('kafkajs')

const valueBytes = 1000
const reportMillis = 20
// KafkaJS does not batch, so the application decides how many records a call has.
const mostPerCall = 1000

// Sends all that is due in one call, and waits for it, because concurrent calls have no order.
async function produce(kafka, topic) {
  const values = Array.from({ length: 4096 }, () => randomBytes(valueBytes))
  const producer = kafka.producer()
  await producer.connect()

  let sent = 0
  for await (const line of readline.createInterface({ input: process.stdin })) {
    const [millis, rate] = line.split(' ').map(Number)
    const first = sent
    const began = performance.now()

    for (let elapsed = 0; elapsed < millis; elapsed = performance.now() - began) {
      const due = rate > 0 ? first + elapsed * rate / 1000 - sent : mostPerCall
      if (due < 1) {
        await sleep(Math.ceil((1 - due) * 1000 / rate))
        continue
      }

      const length = Math.min(Math.floor(due), mostPerCall)
      const messages = Array.from({ length }, (_, i) => ({ key: `${sent + i}`, value: values[(sent + i) % values.length] }))
      await producer.send({ topic, messages })
      sent += length
    }
    console.log(`count ${sent}`)
  }
  process.exit()
}

async function consume(kafka, topic, groupId) {
  let read = 0
  setInterval(() => console.log(`count ${read}`), reportMillis)

  const next = []
  const eachMessage = async ({ partition, message }) => {
    next[partition] ??= 0
    if (Number(message.offset) !== next[partition] || message.value.length !== valueBytes) {
      console.error(`unexpected record at offset ${message.offset} of partition ${partition}`)
      process.exit(1)
    }
    next[partition]++
    read++
  }

  const consumer = kafka.consumer({ groupId })
  await consumer.connect()
  await consumer.subscribe({ topic, fromBeginning: true })
  await consumer.run({ eachMessage })
}

const [brokers, topic, group] = process.argv.slice(2)
const run = group ? consume : produce
run(new Kafka({ brokers: brokers.split(',') }), topic, group)
