// Prints the header "tag" of each Kafka record in hexadecimal.
package main

import (
	"fmt"

	"github.com/aws/aws-lambda-go/events"
	"github.com/aws/aws-lambda-go/lambda"
)

func main() {
	lambda.Start(func(event events.KafkaEvent) {
		for _, records := range event.Records {
			for _, record := range records {
				fmt.Printf("parsed %x\n", []byte(record.Headers[0]["tag"]))
			}
		}
	})
}
