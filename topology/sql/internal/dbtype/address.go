package dbtype

import (
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/internal/sqlstate"
)

var (
	errAddress = sqlstate.Define("22P02", "it is no network address; write '10.0.0.1', '10.0.0.0/8' or '::1'")
	errNetwork = sqlstate.Define("22P02", "a cidr has no bits set to the right of its mask")
)

// ParseAddress reads an Inet or a CIDR. An IPv4 address may end with its mask, as 10.1/16 does.
func ParseAddress(s string, class Class) (netip.Prefix, error) {
	host, mask, masked := strings.Cut(s, "/")
	bits, badMask := strconv.ParseUint(mask, 10, 8)
	octets := strings.Count(host, ".") + 1
	if masked && octets < 4 && !strings.Contains(host, ":") && (class == CIDR || int(bits)/8 <= octets) {
		host += strings.Repeat(".0", 4-octets)
	}
	address, err := netip.ParseAddr(host)
	if !masked {
		bits, badMask = uint64(address.BitLen()), nil
	}
	switch p := netip.PrefixFrom(address, int(bits)); {
	case err != nil, badMask != nil, address.Zone() != "", !p.IsValid():
		return netip.Prefix{}, errAddress
	case class == CIDR && p != p.Masked():
		return netip.Prefix{}, errNetwork
	default:
		return p, nil
	}
}

// FormatAddress prints an address as PostgreSQL does. An Inet leaves out the mask of a single host.
func FormatAddress(p netip.Prefix, class Class) string {
	host := p.Addr().String()
	if b := p.Addr().As16(); p.Addr().Is6() && [12]byte(b[:12]) == [12]byte{} && b[12]|b[13] != 0 { // IPv4-compatible
		host = "::" + netip.AddrFrom4([4]byte(b[12:])).String()
	}
	if class == Inet && p.IsSingleIP() {
		return host
	}
	return host + "/" + strconv.Itoa(p.Bits())
}

// addressKey orders by the family, the network, the length of the mask, and the whole address.
func addressKey(p netip.Prefix) string {
	family := byte(p.Addr().BitLen())
	return string(slices.Concat([]byte{family}, p.Masked().Addr().AsSlice(), []byte{byte(p.Bits())}, p.Addr().AsSlice()))
}
