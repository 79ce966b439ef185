// Memoization of what the node has said about contracts and transactions, so that all rows of a view share one answer.

const ANSWERS_MAX = 500; // of one function. The live feed asks for as long as the page is open

const memories = [];

/** A function of one argument that remembers its answers. The oldest gives way. */
export function remembered(find) {
  const known = new Map();
  memories.push(known);
  return (key) => {
    if (!known.has(key)) known.set(key, find(key));
    if (known.size > ANSWERS_MAX) known.delete(known.keys().next().value);
    return known.get(key);
  };
}

/** Code, sources and names can change, so every view begins anew. */
export function forgetAnswers() {
  for (const known of memories) known.clear();
}
