import io.littlehorse.sdk.common.config.LHConfig;
import io.littlehorse.sdk.worker.LHTaskMethod;
import io.littlehorse.sdk.worker.LHTaskWorker;
import io.littlehorse.sdk.worker.WorkerContext;
import java.math.BigDecimal;
import java.time.Duration;
import records.Order;
import records.Payment;

/**
 * Serves `charge` and `refund`. Each printed line stands in for a request to a payment provider. A task can run twice,
 * so the request has the call's idempotency key.
 */
public class Payments {
    @LHTaskMethod("charge")
    public Payment charge(Order order, WorkerContext context) {
        BigDecimal total = order.getOrderLines().stream()
                .map(line -> line.getUnitPrice().multiply(BigDecimal.valueOf(line.getUnitCount())))
                .reduce(BigDecimal.ZERO, BigDecimal::add);
        Payment payment = new Payment()
                .withPaymentId("payment-" + order.getOrderNumber())
                .withTotalAmount(total)
                .withRefundableUntil(order.getPlacedAt().plus(Duration.ofDays(30)));
        request("charge", payment, context);
        if (order.getCardToken().equals("expired")) {
            return payment.withIsDeclined(true).withDeclineReason("the card has expired");
        }
        return payment;
    }

    @LHTaskMethod("refund")
    public void refund(Payment payment, WorkerContext context) {
        request("refund", payment, context);
    }

    private static void request(String action, Payment payment, WorkerContext context) {
        System.out.print("Java: %s %s of %s, key %s%n"
                .formatted(action, payment.getPaymentId(), payment.getTotalAmount(), context.getIdempotencyKey()));
    }

    public static void main(String[] arguments) {
        // Workers that share an LHConfig race to open its channels.
        new LHTaskWorker(new Payments(), "charge", new LHConfig()).start();
        new LHTaskWorker(new Payments(), "refund", new LHConfig()).start();
    }
}
