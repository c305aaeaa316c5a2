// The KafkaJS producer of this suite, whose script describes the protocol. The argument is the broker.
// It awaits each send, because KafkaJS itself reorders concurrent ones after an error.
const { Kafka, logLevel } = require('kafkajs')
const readline = require('readline')

async function main() {
  const producers = new Map()
  for await (const line of readline.createInterface({ input: process.stdin })) {
    const [topic, ...words] = line.split(' ')
    if (!producers.has(topic)) {
      producers.set(topic, new Kafka({ brokers: [process.argv[2]], logLevel: logLevel.NOTHING }).producer({ idempotent: true }))
      await producers.get(topic).connect()
    }

    const outcomes = []
    for (const word of words) {
      try {
        await producers.get(topic).send({ topic, messages: [{ value: word === 'LARGE' ? 'x'.repeat(5000) : word }] })
        outcomes.push('ok')
      } catch (error) {
        console.error(topic, error.message)
        outcomes.push('failed')
      }
    }
    console.log(outcomes.join(' '))
  }
}

main()
