import compression from "compression";
import express from "express";
import helmet from "helmet";

import { version } from "./version.js";

const app = express();
app.use(helmet(), compression());
app.get("/", (_, response) => {
  response.send(version);
});
app.listen(Number(process.env.PORT));
