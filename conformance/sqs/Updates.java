// Joins the Spring example for the test of a killed leader, which clients.system.test.ts describes.
package shop;

import static io.awspring.cloud.sqs.listener.SqsHeaders.MessageSystemAttributes.SQS_MESSAGE_GROUP_ID_HEADER;

import io.awspring.cloud.sqs.annotation.SqsListener;
import io.awspring.cloud.sqs.operations.SqsTemplate;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Gatherers;
import java.util.stream.Stream;
import org.springframework.boot.context.event.ApplicationReadyEvent;
import org.springframework.context.event.EventListener;
import org.springframework.messaging.Message;
import org.springframework.messaging.support.MessageBuilder;
import org.springframework.stereotype.Component;

@Component
class Updates {
  private static final String QUEUE = "spring-updates.fifo";

  record Update(int number, boolean failsOnce) {}

  private final Set<Integer> failed = ConcurrentHashMap.newKeySet();
  private final SqsTemplate sqs;

  Updates(SqsTemplate sqs) {
    this.sqs = sqs;
  }

  @SqsListener(value = QUEUE, messageVisibilitySeconds = "2")
  void handle(Update update) {
    if (update.failsOnce() && failed.add(update.number())) {
      IO.println("failed " + update.number());
      throw new IllegalStateException("This update fails once.");
    }
    IO.println("handled " + update.number());
  }

  /** Sends an update for each line of standard input, in batches of ten. */
  @EventListener(ApplicationReadyEvent.class)
  void send() {
    Stream.generate(IO::readln)
        .takeWhile(Objects::nonNull)
        .map(Updates::messageOf)
        .gather(Gatherers.windowFixed(10))
        .forEach(batch -> sqs.sendMany(QUEUE, batch));
  }

  private static Message<Update> messageOf(String line) {
    var words = line.split(" ");
    var update = new Update(Integer.parseInt(words[0]), Boolean.parseBoolean(words[2]));
    return MessageBuilder.withPayload(update).setHeader(SQS_MESSAGE_GROUP_ID_HEADER, words[1]).build();
  }
}
