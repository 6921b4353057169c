//go:build integration

package main

import (
	"context"
	"fmt"
	"os"
	"testing"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// The program, on a node of its own.
func Example() {
	if err := run(context.Background(), os.Stdout); err != nil {
		fmt.Println(err)
	}
	// Output:
	// version 1 reads alice {Cents:1200}
	// the producer moves to version 2
	// version 1 reads bob {Cents:450}
	// version 2 reads alice {Cents:1200 Currency:EUR}
	// version 2 reads bob {Cents:450 Currency:CHF}
	// version 3 is refused: it could not read the cents that are there
}
