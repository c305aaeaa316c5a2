// Produces a record with kafkajs and each login of $LOGINS.
const fs = require('fs')
const { Kafka, logLevel } = require('kafkajs')

// Returns the error, or null.
async function produce(mechanism, secret) {
  const producer = new Kafka({
    brokers: [process.env.BROKER], ssl: { ca: fs.readFileSync(process.env.BROKER_CA) },
    sasl: { mechanism, username: 'alice', password: secret, oauthBearerProvider: async () => ({ value: secret }) },
    logLevel: logLevel.NOTHING, retry: { retries: 0 }, connectionTimeout: 30000,
  }).producer()
  try {
    await producer.connect()
    await producer.send({ topic: 'logins', messages: [{ value: 'kafkajs' }] })
    return null
  } catch (error) {
    return error
  } finally {
    await producer.disconnect()
  }
}

async function main() {
  for (const [mechanism, secret, wrong] of process.env.LOGINS.split('\n').map(line => line.split(' '))) {
    const name = `kafkajs ${mechanism}`, error = await produce(mechanism, secret)
    console.log(error ? `FAIL ${name}: ${error}` : `ok ${name}`)
    console.log(await produce(mechanism, wrong) ? `ok ${name} with a wrong secret` : `FAIL ${name}: a wrong secret is accepted`)
  }
}

main()
