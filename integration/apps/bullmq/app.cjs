// A queue of BullMQ and locks of redlock with one REDIS_URL.
const { Queue, Worker, QueueEvents, FlowProducer } = require("bullmq")
const Redis = require("ioredis")
const Redlock = require("redlock").default
const assert = require("assert")

const open = () => new Redis(process.env.REDIS_URL, { maxRetriesPerRequest: null })

async function main() {
	const cache = open(), connection = open()
	const locks = new Redlock([cache], { retryCount: -1, retryDelay: 5 })
	await cache.set("sold", 0)
	const work = async (job) => {
		if (job.name === "fails" && job.attemptsMade < 1) throw new Error("once more")
		const lock = await locks.acquire(["lock:stock"], 30000)
		const sold = Number(await cache.get("sold"))
		await cache.set("sold", sold + 1)
		await lock.release()
		return sold
	}
	const workers = [1, 2, 3].map(() => new Worker("shop", work, { connection: open(), concurrency: 5 }))
	const queue = new Queue("shop", { connection }), events = new QueueEvents("shop", { connection: open() })
	await events.waitUntilReady()
	const jobs = await queue.addBulk([...Array(50).keys()].map((i) => ({ name: "sell", data: { i } })))
	jobs.push(await queue.add("later", {}, { delay: 500 }))
	jobs.push(await queue.add("fails", {}, { attempts: 3, backoff: 100 }))
	jobs.push(await queue.add("first", {}, { priority: 1 }))
	await Promise.all(jobs.map((job) => job.waitUntilFinished(events, 60000)))
	assert.equal(await cache.get("sold"), "53")
	const flow = await new FlowProducer({ connection: open() }).add({ name: "parent", queueName: "shop", children: [{ name: "child", queueName: "shop" }] })
	await flow.job.waitUntilFinished(events, 60000)
	assert.deepEqual(await queue.getJobCounts("waiting", "active", "failed"), { waiting: 0, active: 0, failed: 0 })
	assert.equal((await queue.getWorkers()).length, 3)
	await Promise.all(workers.map((worker) => worker.close()))
	if (process.env.BACKEND_URL) {
		const lock = await locks.acquire(["lock:stock"], 300000)
		await new Redis(process.env.BACKEND_URL).flushall()
		await assert.rejects(locks.acquire(["lock:stock"], 1000, { retryCount: 0 }))
		await lock.release()
	}
	console.log("the queue works")
	process.exit(0)
}

main().catch((error) => { console.error(error); process.exit(1) })
