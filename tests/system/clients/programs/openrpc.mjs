// Prints the schema of OpenRPC documents, and that of the JSON Schemas in them.
import { createRequire } from "node:module";

const require = createRequire(import.meta.url);
const { openrpcDocument } = require("@open-rpc/meta-schema");
console.log(JSON.stringify([openrpcDocument, require("@json-schema-tools/meta-schema").default]));
