package protobuf

import (
	"fmt"
	"strings"
	"testing"
)

// Goal: each file of google/type is imported without a reference. Method: one message with a field of each type, and a value of it.
func TestGoogleTypes(t *testing.T) {
	var imports, fields string
	for i, pair := range strings.Fields(`calendar_period:CalendarPeriod color:Color date:Date datetime:DateTime dayofweek:DayOfWeek
		decimal:Decimal expr:Expr fraction:Fraction interval:Interval latlng:LatLng localized_text:LocalizedText money:Money month:Month
		phone_number:PhoneNumber postal_address:PostalAddress quaternion:Quaternion timeofday:TimeOfDay`) {
		file, name, _ := strings.Cut(pair, ":")
		imports += `import "google/type/` + file + `.proto";`
		fields += fmt.Sprintf("google.type.%s %s = %d;", name, file, i+1)
	}
	s := parse(t, `syntax = "proto3";`+imports+"message M {"+fields+"}")
	for text, want := range map[string]string{
		`{"datetime":{"timeZone":{"id":"Z"}}}`:   "\x00\x22\x05\x4a\x03\x0a\x01Z",
		`{"month":"DECEMBER"}`:                   "\x00\x68\x0c",
		`{"postalAddress":{"organization":"Z"}}`: "\x00\x7a\x03\x5a\x01Z",
	} {
		if got, err := s.AppendPayload(nil, []byte(text)); err != nil || string(got) != want {
			t.Errorf("%s: %q, %v", text, got, err)
		}
	}
}
