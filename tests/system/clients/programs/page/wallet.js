// A wallet as pages see one (EIP-1193). It signs by itself, and asks the node for everything else, from within the page.
const ask = async (method, params = []) => {
  const body = JSON.stringify({ jsonrpc: "2.0", id: 1, method, params });
  const headers = { "Content-Type": "application/json" };
  const { result, error } = await (await fetch(settings.url, { method: "POST", headers, body })).json();
  if (error) throw Object.assign(new Error(error.message), error);
  return result;
};

const send = async ({ from, gas, ...wanted }) => {
  const { Wallet } = await import("/ethers.js");
  const [nonce, price, chainId] = await Promise.all([
    ask("eth_getTransactionCount", [from, "pending"]),
    ask("eth_gasPrice"),
    ask("eth_chainId"),
  ]);
  const gasLimit = gas ?? (await ask("eth_estimateGas", [{ from, ...wanted }]));
  const transaction = { to: wanted.to, value: wanted.value, data: wanted.data, nonce: Number(nonce), gasLimit, gasPrice: price, chainId };
  return ask("eth_sendRawTransaction", [await new Wallet(settings.key).signTransaction(transaction)]);
};

window.ethereum = {
  on() {},
  removeListener() {},
  async request({ method, params }) {
    if (method === "eth_requestAccounts" || method === "eth_accounts") return [settings.account];
    return method === "eth_sendTransaction" ? send(params[0]) : ask(method, params);
  },
};
