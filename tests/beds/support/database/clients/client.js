// Uses a binding as the manual says: `client.js CLIENT` prints 42 after a round trip through the server.
const { DATABASE_URL, REDIS_URL, REDIS_PREFIX } = process.env;
const setUp = ["CREATE TABLE IF NOT EXISTS t (n int)", "INSERT INTO t VALUES (42)"];
const select = "SELECT max(n) AS n FROM t";

function fail(error) {
  console.error(error.message);
  process.exit(1);
}

const clients = {
  async "node-postgres"() {
    const pool = new (require("pg").Pool)({ connectionString: DATABASE_URL });
    for (const statement of setUp) await pool.query(statement);
    return (await pool.query(select)).rows[0].n;
  },
  async "node-mysql2"() {
    const pool = require("mysql2/promise").createPool(DATABASE_URL);
    for (const statement of setUp) await pool.query(statement);
    return (await pool.query(select))[0][0].n;
  },
  async ioredis() {
    const redis = new (require("ioredis"))(REDIS_URL, { keyPrefix: REDIS_PREFIX }).on("error", fail);
    await redis.set("answer", 41);
    return redis.incr("answer");
  },
  async bullmq() {
    const { Queue, QueueEvents, Worker } = require("bullmq");
    const connection = new (require("ioredis"))(REDIS_URL, { maxRetriesPerRequest: null }).on("error", fail);
    const events = new QueueEvents("mail", { connection }).on("error", fail);
    await events.waitUntilReady();
    new Worker("mail", async (job) => job.data.n * 7, { connection }).on("error", fail);
    const job = await new Queue("mail", { connection }).add("multiply", { n: 6 }, { delay: 100 });
    return job.waitUntilFinished(events, 20000);
  },
};

clients[process.argv[2]]().then((answer) => {
  console.log(String(answer));
  process.exit(0);
}, fail);
