// Receives jobs from `corvo run --url`. It uses only the JDK, so that you can run it without a build tool.

import static java.nio.charset.StandardCharsets.UTF_8;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.security.GeneralSecurityException;
import java.security.MessageDigest;
import java.time.Instant;
import java.util.Base64;
import java.util.concurrent.Executors;
import javax.crypto.Mac;
import javax.crypto.spec.SecretKeySpec;

public class Handler {
  static final byte[] KEY = Base64.getDecoder().decode(System.getenv("CORVO_PUSH_SECRET").substring("whsec_".length()));

  public static void main(String[] args) throws IOException {
    int port = Integer.parseInt(System.getenv().getOrDefault("PORT", "3000"));
    HttpServer server = HttpServer.create(new InetSocketAddress(port), 0);
    server.createContext("/jobs", Handler::receive);
    server.setExecutor(Executors.newCachedThreadPool());
    server.start();
    System.out.println("Listening on port " + port);
  }

  /** Does the work, and returns the result as JSON. Parse `job` with your JSON library to get its `payload`. */
  static String shipOrder(String deliveryId, String job) throws InterruptedException {
    System.out.println("Started " + deliveryId);
    Thread.sleep(20); // This stands for a call to the carrier.
    System.out.println("Finished " + deliveryId);
    return "{\"shipped\":true}";
  }

  static void receive(HttpExchange exchange) throws IOException {
    byte[] body = exchange.getRequestBody().readNBytes(16 * 1024 * 1024);
    String id = exchange.getRequestHeaders().getFirst("webhook-id");
    try {
      if (isSigned(exchange, id, body)) respond(exchange, 200, shipOrder(id, new String(body, UTF_8)));
      else respond(exchange, 401, "The signature is invalid.");
    } catch (Exception error) {
      // The attempt fails with this text, and Corvo retries the job.
      respond(exchange, 500, error.toString());
    }
  }

  /** Checks the signature as Standard Webhooks describes. Its library for Java can do this for you. */
  static boolean isSigned(HttpExchange exchange, String id, byte[] body) throws GeneralSecurityException {
    String timestamp = exchange.getRequestHeaders().getFirst("webhook-timestamp");
    String signature = exchange.getRequestHeaders().getFirst("webhook-signature");
    if (id == null || timestamp == null || signature == null) return false;
    Mac mac = Mac.getInstance("HmacSHA256");
    mac.init(new SecretKeySpec(KEY, "HmacSHA256"));
    mac.update((id + "." + timestamp + ".").getBytes(UTF_8));
    String expected = "v1," + Base64.getEncoder().encodeToString(mac.doFinal(body));
    if (!MessageDigest.isEqual(expected.getBytes(UTF_8), signature.getBytes(UTF_8))) return false;
    // An old request may have been recorded and sent again by somebody else.
    return Math.abs(Instant.now().getEpochSecond() - Long.parseLong(timestamp)) <= 300;
  }

  static void respond(HttpExchange exchange, int status, String text) throws IOException {
    byte[] bytes = text.getBytes(UTF_8);
    exchange.sendResponseHeaders(status, bytes.length);
    exchange.getResponseBody().write(bytes);
    exchange.close();
  }
}
