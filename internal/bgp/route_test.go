package bgp

import (
	"net/netip"
	"reflect"
	"testing"

	"heraldlb.io/herald/api/v1beta1"
)

// Otherwise, routers would not receive a change of the field.
func TestAChangeOfAnyFieldOfARouteChangesThePath(t *testing.T) {
	prefix := netip.MustParsePrefix("203.0.113.1/32")
	routes := table{byPrefix: map[netip.Prefix]*advertisement{}}
	set := func(r Route) int { return len(routes.set(map[netip.Prefix][]Route{prefix: {r}})) }
	var each func(v reflect.Value, name string, route *Route)
	each = func(v reflect.Value, name string, route *Route) {
		for i := range v.NumField() {
			field, name := v.Field(i), name+"."+v.Type().Field(i).Name
			switch field.Kind() {
			case reflect.Struct:
				each(field, name, route)
				continue
			case reflect.Bool:
				field.SetBool(true)
			case reflect.Slice:
				field.Set(reflect.MakeSlice(field.Type(), 1, 1))
			case reflect.Int:
				field.SetInt(1)
			case reflect.Uint32:
				field.SetUint(1)
			default:
				t.Fatalf("%s is of a kind that this test does not support", name)
			}
			if set(*route) != 1 {
				t.Errorf("%s: a change is ignored", name)
			}
			if set(*route) != 0 {
				t.Errorf("%s: the same route is a change", name)
			}
			field.SetZero()
			set(Route{})
		}
	}
	var route Route
	set(route)
	each(reflect.ValueOf(&route).Elem(), "Route", &route)
}

func TestChangeKeepsOtherPrefixes(t *testing.T) {
	routes := &table{byPrefix: map[netip.Prefix]*advertisement{}}
	routes.set(toAll("203.0.113.1/32", "203.0.113.2/32"))
	changed := toAll("203.0.113.3/32")
	changed[netip.MustParsePrefix("203.0.113.1/32")] = nil
	changes := routes.change(changed)
	if len(changes) != 2 || changes[0].to != nil || changes[1].to == nil {
		t.Errorf("the changes are %v, want the withdrawal of the first prefix, and the third", changes)
	}
	if n := routes.countFor("tor", []v1beta1.IPFamily{v1beta1.IPv4}); n != 2 {
		t.Errorf("%d prefixes are sent, want 2", n)
	}
}
