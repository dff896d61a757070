<?php
// Checks for the PHP scripts beside: all run, each that fails is printed, the exit status tells.

$failures = 0;

function equal($actual, $expected, string $what): void
{
    if ($actual === $expected) {
        return;
    }
    global $failures;
    $failures++;
    echo "$what: ", json_encode($actual), ', not ', json_encode($expected), "\n";
}

function raises(callable $work, string $text): void
{
    try {
        $message = 'a reply: ' . json_encode($work());
    } catch (Exception $error) {
        $message = $error->getMessage();
    }
    equal(str_contains($message, $text) ? $text : $message, $text, 'an error');
}

/** Waits for $number to give $expected: what one replica holds may be a moment behind. */
function becomes(callable $number, int $expected, string $what): void
{
    $deadline = microtime(true) + 10;
    do {
        $actual = $number();
    } while ($actual !== $expected && microtime(true) < $deadline);
    equal($actual, $expected, $what);
}

/** Key and value of what the cluster clients write, and find again. */
function pairs(): array
{
    $keys = array_map(fn ($index) => "key:$index", range(1, 300));
    return array_combine($keys, $keys);
}
