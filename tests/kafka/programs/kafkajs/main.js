// The commands of support/clients.py, with KafkaJS.
"use strict";

const { once } = require("node:events");
const readline = require("node:readline");
const { Kafka, logLevel } = require("kafkajs");

// The default logger writes some levels to the standard output, which is for records.
function logCreator() {
  return ({ log }) => console.error(JSON.stringify(log));
}

async function produce(kafka, topic) {
  const producer = kafka.producer({ idempotent: true });
  await producer.connect();
  for await (const line of readline.createInterface({ input: process.stdin })) {
    const [key, value] = line.split(" ");
    // KafkaJS does not batch, and keeps the order only if the caller waits for each request.
    const [stored] = await producer.send({ topic, messages: [{ key, value }] });
    console.log(`${stored.partition} ${stored.baseOffset} ${key} ${value}`);
  }
  await producer.disconnect();
}

async function consume(kafka, topic, groupId) {
  const consumer = kafka.consumer({ groupId });
  await consumer.connect();
  await consumer.subscribe({ topic, fromBeginning: true });
  await consumer.run({
    eachMessage: async ({ partition, message }) => {
      console.log(`${partition} ${message.offset} ${message.key} ${message.value}`);
    },
  });
  await once(process.stdin.resume(), "end");
  await consumer.disconnect();
  // After a connection error, KafkaJS can leave a socket open that would keep the process alive.
  process.exit(0);
}

async function transact(kafka, topic) {
  const producer = kafka.producer({ idempotent: true, transactionalId: topic });
  await producer.connect();
  const transaction = await producer.transaction();
  await transaction.send({ topic, messages: [{ key: "key", value: "value" }] });
  await transaction.commit();
  await producer.disconnect();
}

const [command, servers, ...rest] = process.argv.slice(2);
const kafka = new Kafka({ brokers: servers.split(","), logLevel: logLevel.WARN, logCreator });
const commands = { produce, consume, transact };
commands[command](kafka, ...rest).catch((error) => {
  console.error(error);
  process.exit(1);
});
