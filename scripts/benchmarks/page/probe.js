// Runs in the live page before its own scripts, and measures it from within.

const nextFrame = () => new Promise(requestAnimationFrame);

/** The socket on which the page hears of activity. */
let overheard = null;

window.WebSocket = class extends WebSocket {
  constructor(url) {
    super(url);
    this.addEventListener("message", ({ data }) => data.includes('"wentBack"') && (overheard = this));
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

  /** Hold the page still for a picture: the rows in their places, and the sparks in flight. */
  freeze() {
    overheard.onmessage = null;
    document.querySelector("#rows").getAnimations().forEach((each) => each.finish());
    document.getAnimations().forEach((each) => each.pause());
  },
};
