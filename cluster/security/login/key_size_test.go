package login

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"testing"
)

// Goal: an issuer's RSA key may be large, but not without limit. Method: key sets with a modulus of each size.
func TestSizeOfRSAKeys(t *testing.T) {
	for bits, isAccepted := range map[int]bool{1024: false, 2048: true, 8192: true, 32768: false} {
		modulus := base64.RawURLEncoding.EncodeToString(bytes.Repeat([]byte{0xff}, bits/8))
		if _, err := parseKeys(fmt.Appendf(nil, `{"keys":[{"kty":"RSA","e":"AQAB","n":%q}]}`, modulus)); (err == nil) != isAccepted {
			t.Errorf("%d bits: %v", bits, err)
		}
	}
}
