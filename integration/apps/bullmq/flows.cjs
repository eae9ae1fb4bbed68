// Runs a BullMQ flow for each line of input; see e2e/libraries_events_workloads_test.go.
// A flow is added by scripts in a transaction, where ioredis cannot recover from NOSCRIPT.
const assert = require("node:assert")
const { createInterface } = require("node:readline")
const { FlowProducer, Worker } = require("bullmq")

const queueName = "shop"
const report = (error) => console.log("error", error.message)

async function work(job) {
	if (job.name === "parent") {
		assert.deepEqual(Object.values(await job.getChildrenValues()), [job.data.id])
		console.log("done", job.data.id)
	}
	return job.data.id
}

const producer = new FlowProducer({ connection: { url: process.env.PRODUCER_URL } }).on("error", report)
new Worker(queueName, work, { connection: { url: process.env.WORKER_URL } })
	.on("error", report)
	.on("failed", (_job, error) => report(error))

createInterface({ input: process.stdin }).on("line", (id) =>
	producer.add({ name: "parent", queueName, data: { id }, children: [{ name: "child", queueName, data: { id } }] }).then(
		() => console.log("accepted", id),
		(error) => console.log("rejected", id, error.message),
	),
)
