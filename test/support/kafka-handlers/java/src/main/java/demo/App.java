package demo;

import com.amazonaws.services.lambda.runtime.Context;
import com.amazonaws.services.lambda.runtime.RequestHandler;
import com.amazonaws.services.lambda.runtime.events.KafkaEvent;
import java.math.BigInteger;

/** Prints the header "tag" of each Kafka record in hexadecimal. */
public class App implements RequestHandler<KafkaEvent, Void> {
  public Void handleRequest(KafkaEvent event, Context context) {
    for (var records : event.getRecords().values())
      for (var each : records)
        System.out.println("parsed " + new BigInteger(1, each.getHeaders().get(0).get("tag")).toString(16));
    return null;
  }
}
