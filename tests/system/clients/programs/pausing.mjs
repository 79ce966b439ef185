// Pauses processes, and waits until that has taken effect. tests/pausing.py says why SIGSTOP alone isn't enough.
import { readFileSync, readdirSync } from "node:fs";
import { setTimeout as after } from "node:timers/promises";

const PATIENCE_MS = 240_000; // as in tests/patience.py

/** Run `act` while these processes are paused. Each has stopped before the next is asked to, and the last goes on first. */
export async function whilePaused([pid, ...others], act) {
  process.kill(pid, "SIGSTOP");
  try {
    const deadline = performance.now() + PATIENCE_MS;
    while (!hasStopped(pid)) {
      if (performance.now() > deadline) throw new Error(`process ${pid} doesn't stop`);
      await after(1);
    }
    return await (others.length > 0 ? whilePaused(others, act) : act());
  } finally {
    process.kill(pid, "SIGCONT");
  }
}

/** Whether no thread runs any more. In the letters of `ps`, T and t are stopped, and Z and X have ended. */
function hasStopped(pid) {
  return readdirSync(`/proc/${pid}/task`).every((thread) => {
    try {
      const stat = readFileSync(`/proc/${pid}/task/${thread}/stat`, "utf8");
      return "TtZX".includes(stat[stat.lastIndexOf(")") + 2]);
    } catch (error) {
      if (error.code === "ENOENT" || error.code === "ESRCH") return true; // the thread has just ended
      throw error;
    }
  });
}
