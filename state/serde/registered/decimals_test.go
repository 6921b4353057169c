package registered_test

import (
	"fmt"
	"math/big"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/state/serde/avro"
)

// Goal: a decimal of another precision or scale is read with its value, or rejected where the reader cannot hold it. Method: two
// versions read each other, as a number and as bytes.
func TestOtherDecimals(t *testing.T) {
	type priced struct {
		Price *big.Rat `avro:"price"`
	}
	type raw struct {
		Price []byte `avro:"price"`
	}
	text := func(precision, scale int) string {
		return fmt.Sprintf(`{"type":"record","name":"R","fields":[{"name":"price","type":["null",
			{"type":"bytes","logicalType":"decimal","precision":%d,"scale":%d}]}]}`, precision, scale)
	}
	r := watch()
	narrow, wide := avro.WithSchema[priced](r, text(4, 2)), avro.WithSchema[priced](r, text(9, 3))
	write := func(with serde.Serde[priced], topic, price string) []byte {
		n, _ := new(big.Rat).SetString(price)
		b, err := with.Append(nil, serde.Info{Topic: topic}, priced{n})
		if err != nil {
			t.Fatal(err)
		}
		return b
	}
	old := write(narrow, "narrow", "0.12")
	if got, err := wide.Decode(old, orders); err != nil || got.Price.FloatString(3) != "0.120" {
		t.Errorf("as a number: %v, %v", got, err)
	}
	if got, err := avro.WithSchema[raw](r, text(9, 3)).Decode(old, orders); err != nil || string(got.Price) != string([]byte{120}) {
		t.Errorf("as bytes: %v, %v", got, err)
	}
	if got, err := narrow.Decode(write(wide, "wide", "1.5"), orders); err != nil || got.Price.FloatString(2) != "1.50" {
		t.Errorf("by the narrow reader: %v, %v", got, err)
	}
	for _, price := range []string{"1.505", "123456"} {
		if got, err := narrow.Decode(write(wide, "wide", price), orders); err == nil || !strings.Contains(err.Error(), "more digits") {
			t.Errorf("%s by the narrow reader: %v, %v", price, got, err)
		}
	}
}
