import org.openapitools.client.ApiClient;
import org.openapitools.client.api.WorkflowsApi;
import org.openapitools.client.model.*;

public class Caller {
    public static void main(String[] arguments) throws Exception {
        // The guide's recipe
        Booking booking = new Booking().movement(new BookingMovement(new Refund().cents(5L))).lines(java.util.List.of());
        BookRun run = new WorkflowsApi(client).startBook(new BookInputs().booking(booking), null, 30, null, null);
        Rejected rejected = run.getResult().getRejected();
        System.out.println(rejected.getKind() + "\n" + rejected.getText());
        System.exit(0);
    }
}
