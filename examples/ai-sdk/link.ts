// Prints the URL from which a browser can read one job's output. Your web server would send it to the page.
import { connect } from "@corvo/sdk";

const corvo = connect();
const id = process.argv[2];
const { token } = await corvo.createJobToken(id, { ttlMs: 3_600_000 });
console.log(`${process.env.CORVO_SERVER ?? "http://localhost:8080"}/api/v1/jobs/${id}/output?token=${token}`);
corvo.close();
