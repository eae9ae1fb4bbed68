<?php

declare(strict_types=1);

/** The scenario no-quorum of integration/clients/README.md. */
final class Outage
{
    /** @return array{string, string} the result and its detail */
    public static function compare(Library $library): array
    {
        $proxy = self::answers($library, endpoint('PROXY', true));
        $plain = $proxy === [] ? [] : self::answers($library, endpoint('PLAIN', false));
        $detail = $proxy === [] ? '' : 'proxy: ' . implode(', ', $proxy) . '; plain: ' . implode(', ', $plain);
        return [array_diff($proxy, $plain) === [] ? 'pass' : 'differs', $detail];
    }

    /** @return list<string> the calls that returned instead of failing */
    private static function answers(Library $library, Endpoint $at): array
    {
        $stage = new Stage($library, $at);
        [$held, $free] = [$stage->lock('A'), (new Stage($library, $at))->lock('B')];
        if (!$held->acquire()->yes) {
            throw new RuntimeException($library->name() . ' did not get a free lock');
        }
        Stage::control('/begin-outage');
        $answers = [];
        foreach ([
            'acquire' => fn () => $free->acquire()->said,
            'query' => fn () => $held->query(),
            'extend' => fn () => $held->extend(Stage::LONG)->said,
            'release' => fn () => $held->release()->said,
        ] as $name => $call) {
            try {
                $answers[] = "$name " . $call();
            } catch (Exception) {
                continue;
            }
        }
        Stage::control('/end-outage');
        return $answers;
    }
}
