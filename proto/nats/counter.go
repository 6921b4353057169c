package nats

import (
	"encoding/json"
	"math/big"
)

// MaxIncrementBytes bounds the value of HeaderIncrement. A total may be twice as long, which increments never reach.
const MaxIncrementBytes = 100

// ParseIncrement reads the value of HeaderIncrement: a decimal integer with an optional sign.
func ParseIncrement(text []byte) (*big.Int, bool) {
	if len(text) > MaxIncrementBytes {
		return nil, false
	}
	return new(big.Int).SetString(string(text), 10)
}

// CounterValue returns the payload of a counter's message.
func CounterValue(total *big.Int) []byte {
	return append(total.Append([]byte(`{"val":"`), 10), `"}`...)
}

// ParseCounterValue reads the total in the payload of a counter's message; nil if it has none.
func ParseCounterValue(payload []byte) *big.Int {
	var value struct {
		Total string `json:"val"`
	}
	if json.Unmarshal(payload, &value) != nil || len(value.Total) > 2*MaxIncrementBytes {
		return nil
	}
	total, _ := new(big.Int).SetString(value.Total, 10)
	return total
}
