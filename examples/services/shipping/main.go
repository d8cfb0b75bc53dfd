// Command shipping serves the task `ship`. The printed line stands in for a request to a carrier.
package main

import (
	"fmt"
	"log"

	"shipping/records"
)

func ship(order records.Order, payment records.Payment, idempotencyKey string) (*records.Shipment, error) {
	fmt.Printf("Go: ship order-%d to %s, key %s\n", order.OrderNumber, order.CountryCode, idempotencyKey)
	if order.CountryCode == "AQ" {
		return nil, &businessError{name: "no-carrier", content: "no carrier serves " + order.CountryCode}
	}
	shipment := records.Shipment{InsuredAmount: payment.TotalAmount}
	for _, line := range order.OrderLines {
		if line.WeightGrams != nil {
			shipment.Parcels = append(shipment.Parcels, records.Parcel{
				TrackingCode: fmt.Sprintf("%d-%s", order.OrderNumber, line.ProductCode),
				WeightGrams:  *line.WeightGrams * line.UnitCount,
				GiftNote:     order.GiftNote,
			})
		}
	}
	if len(shipment.Parcels) > 0 {
		shipment.ArrivesBy = new(order.PlacedAt.AddDate(0, 0, 3))
	}
	return &shipment, nil
}

func main() {
	log.Fatal(serve("ship", func(c call) (any, error) {
		var order records.Order
		var payment records.Payment
		if err := c.decode(&order, &payment); err != nil {
			return nil, err
		}
		return ship(order, payment, c.idempotencyKey())
	}))
}
