package codec

import (
	"fmt"
	"net/netip"
	"strconv"
	"strings"
)

const moneyOID = 790

var withoutMoneySigns = strings.NewReplacer("$", "", ",", "", ".", "")

// appendMoney appends the cents of a printed amount. For any other text it appends nothing, which the client rejects.
func appendMoney(dst []byte, printed string) []byte {
	cents, err := strconv.ParseInt(withoutMoneySigns.Replace(printed), 10, 64)
	if err != nil {
		return dst
	}
	return appendInteger(dst, cents, 8)
}

func moneyText(cents int64) string {
	digits := fmt.Sprintf("%+04d", cents)
	return digits[:len(digits)-2] + "." + digits[len(digits)-2:]
}

// The address families of the protocol.
const familyIPv4, familyIPv6 = 2, 3

// appendAddress appends the family, the length of the mask, whether it is a cidr, and the address with its size. For a text that is no
// address it appends nothing, which the client rejects.
func appendAddress(dst []byte, printed string, isCIDR bool) []byte {
	p, _ := netip.ParsePrefix(printed) // checked below
	if host, err := netip.ParseAddr(printed); err == nil {
		p = netip.PrefixFrom(host, host.BitLen())
	}
	if !p.IsValid() {
		return dst
	}
	header := []byte{familyIPv6, byte(p.Bits()), 0, byte(p.Addr().BitLen() / 8)}
	if p.Addr().Is4() {
		header[0] = familyIPv4
	}
	if isCIDR {
		header[2] = 1
	}
	return append(append(dst, header...), p.Addr().AsSlice()...)
}

func addressText(b []byte) (string, bool) {
	address, ok := netip.AddrFromSlice(b[min(4, len(b)):])
	if !ok || int(b[3]) != len(b)-4 {
		return "", false
	}
	return fmt.Sprintf("%s/%d", address, b[1]), true
}
