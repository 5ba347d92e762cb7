package shop;

import io.awspring.cloud.sqs.annotation.SqsListener;
import io.awspring.cloud.sqs.operations.SqsTemplate;
import org.springframework.boot.ApplicationRunner;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.context.annotation.Bean;

@SpringBootApplication
public class Shop {
  record Order(int id) {}

  @SqsListener("orders")
  void ship(Order order) {
    IO.println("Shipping order " + order.id());
  }

  @Bean
  ApplicationRunner placeFirstOrder(SqsTemplate sqs) {
    return _ -> sqs.send("orders", new Order(1));
  }

  static void main(String[] args) {
    SpringApplication.run(Shop.class, args);
  }
}
