// An ordinary aws-lambda-go function.
package main

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/aws/aws-lambda-go/lambda"
	"github.com/aws/aws-lambda-go/lambdacontext"
)

func main() {
	calls := 0
	lambda.Start(func(ctx context.Context, event struct{ Text string }) (map[string]interface{}, error) {
		calls++
		fmt.Println("go got", len(event.Text))
		switch event.Text {
		case "error":
			return nil, errors.New("größe")
		case "panic":
			panic("on purpose")
		}
		call, _ := lambdacontext.FromContext(ctx)
		return map[string]interface{}{"text": strings.ToUpper(event.Text), "id": call.AwsRequestID, "calls": calls}, ctx.Err()
	})
}
