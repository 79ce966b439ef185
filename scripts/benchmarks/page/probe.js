// Runs in the live page before its own scripts, and measures it from within.

const pause = (ms) => new Promise((resume) => setTimeout(resume, ms));
const nextFrame = () => new Promise(requestAnimationFrame);

/** The page's socket, and the last notification of activity on it. */
let overheard = null;

window.WebSocket = class extends WebSocket {
  constructor(url) {
    super(url);
    this.addEventListener("message", ({ data }) => data.includes('"wentBack"') && (overheard = [this, data]));
  }
};

window.probe = {
  async until(selector) {
    while (!document.querySelector(selector)) await nextFrame();
  },

  /** Open a view, and wait for all its parts. Returns the words of one that has failed. */
  async explore(path) {
    const opened = new Promise((resume) => addEventListener("hashchange", resume, { once: true }));
    location.hash = `#/${path}`;
    await opened;
    while (document.querySelector("#sheet article").textContent.includes("Loading…")) await nextFrame();
    return document.querySelector("#sheet [role=alert]")?.textContent;
  },

  /** For payments across shards: the time from their receipt to the end of the frame that shows them. */
  async delaysMs(count) {
    const [{ pay }, { chain }] = await Promise.all([import("/page/faucet.js"), import("/page/chain.js")]);
    const [payer] = chain.settings.testAccounts;
    const neighbour = `0x${(BigInt(payer.address) + 1n).toString(16)}`;
    const delays = [];
    while (delays.length < count) {
      const { transactionHash } = await pay(payer, neighbour, 1n, 21_000);
      const began = performance.now();
      await this.until(`#feed a[href$="${transactionHash}"]`);
      await nextFrame();
      await pause(0);
      delays.push(performance.now() - began);
      await pause(400 + 200 * Math.random());
    }
    return delays;
  },

  /** Hold the page still for a picture: the rows in their places, and the sparks in flight. */
  freeze() {
    overheard[0].onmessage = null;
    document.querySelector("#rows").getAnimations().forEach((each) => each.finish());
    document.getAnimations().forEach((each) => each.pause());
  },

  /** Note the time of every frame, until `frameGapsMs` is called. */
  async watchFrames() {
    const mine = (this.frames = []);
    while (this.frames === mine) mine.push(await nextFrame());
  },

  frameGapsMs() {
    const { frames } = this;
    this.frames = null;
    return frames.slice(1).map((time, index) => time - frames[index]);
  },

  /** Hand the page made-up reports: 50 blocks a second, with as many flows and samples as a node would send. */
  async pretend(perSecond, seconds) {
    const message = JSON.parse(overheard[1]);
    let { number, shardCount } = message.params.result.blocks.at(-1);
    const many = (length, make) => Array.from({ length }, (_, index) => make(index));
    const anyShard = () => Math.floor(Math.random() * shardCount);
    const sample = (shardId) => ({ shardId, hash: `0x${"5".repeat(64)}`, to: "0x", value: "0x1", receiptMs: 50 });
    const block = () => ({
      number: ++number,
      ageMs: 0,
      shardCount,
      shards: many(shardCount, (shardId) => [shardId, Math.ceil(perSecond / 50 / shardCount)]),
      flows: many(32, () => [anyShard(), anyShard(), 1]),
      samples: many(Math.min(16, shardCount), sample),
    });
    const timer = setInterval(() => {
      message.params.result.blocks = many(5, block);
      overheard[0].onmessage({ data: JSON.stringify(message) });
    }, 100);
    await pause(1000 * seconds);
    clearInterval(timer);
  },
};
