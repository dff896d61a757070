# Perl's client, which knows no clusters, while members change: steady.pl PORT...
use strict;
use warnings;
use Redis;

$| = 1;
$SIG{PIPE} = 'IGNORE';
my ($client, $node) = (undef, 0);
for (my $turn = 0; ; $turn++) {
    eval {
        $client //= Redis->new(
            server => '127.0.0.1:' . $ARGV[$node++ % @ARGV], cnx_timeout => 1, read_timeout => 2);
        for my $index (1 .. 30) {
            $client->set("pl:$index", $turn);
            exit 1 unless $client->get("pl:$index") eq $turn;
        }
        print "round\n";
    } or do {
        warn $@;
        undef $client;
    };
    select undef, undef, undef, 0.2;
}
