// Runs a GroupMQ job for each line of input; see e2e/libraries_events_workloads_test.go.
// GroupMQ loads each script once, and never sends its text again.
const { createInterface } = require("node:readline")
const { Queue, Worker } = require("groupmq")
const Redis = require("ioredis")

const open = (url) => new Queue({ redis: new Redis(url), namespace: "orders" })

const producer = open(process.env.PRODUCER_URL)
const worker = new Worker({ queue: open(process.env.WORKER_URL), handler: async (job) => console.log("done", job.data.id) })
worker.on("error", (error) => console.log("error", error.message))

createInterface({ input: process.stdin }).on("line", (id) =>
	producer.add({ groupId: `customer:${id % 4}`, data: { id } }).then(
		() => console.log("accepted", id),
		(error) => console.log("rejected", id, error.message),
	),
)
