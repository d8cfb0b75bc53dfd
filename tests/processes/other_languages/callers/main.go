package main

import (
	"caller/konik"
	"context"
	"fmt"
)

func main() {
	// The guide's recipe
	var booking konik.Booking
	booking.Movement.FromRefund(konik.Refund{Cents: 5})
	run, _ := client.StartBookWithResponse(context.Background(), &konik.StartBookParams{Wait: &wait}, konik.BookInputs{Booking: booking})
	result, _ := run.JSON200.Result.ValueByDiscriminator()
	fmt.Printf("%s\n%s\n", result.(konik.Rejected).Kind, result.(konik.Rejected).Text)
}
