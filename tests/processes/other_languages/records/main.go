package main

import (
	"log"

	"shipping/records"
)

func main() {
	log.Fatal(serve("echo", func(c call) (any, error) {
		var kinds records.Kinds
		return &kinds, c.decode(&kinds)
	}))
}
