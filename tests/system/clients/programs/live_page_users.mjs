// The live page of a node with users, opened with a token in its URL.
import assert from "node:assert/strict";
import { test } from "node:test";
import { livingIn, page, sees, visit } from "./visitor.mjs";
import { url } from "./world.mjs";

test("the page works with a token, and names it in no Referer", async () => {
  const headers = [];
  page.on("request", (request) => headers.push(request.allHeaders()));
  await page.goto(url);
  await sees("#head strong", /\d/);
  await visit("faucet");
  await page.fill("#sheet input", livingIn(1));
  await page.click("#sheet form button");
  await sees("#sheet", "Sent in block");
  await visit("wallet");
  await sees("#sheet", `${url}/`);
  assert.ok(headers.length > 10);
  assert.deepEqual((await Promise.all(headers)).filter(({ referer }) => referer), []);
});
