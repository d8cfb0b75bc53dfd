"""CLDR 48's Latin-ASCII, in lower case and without punctuation. `scripts/latin_ascii.py` writes this file."""

# UNICODE LICENSE V3
#
# COPYRIGHT AND PERMISSION NOTICE
#
# Copyright © 2004-2026 Unicode, Inc.
#
# NOTICE TO USER: Carefully read the following legal agreement. BY DOWNLOADING, INSTALLING, COPYING OR OTHERWISE USING
# DATA FILES, AND/OR SOFTWARE, YOU UNEQUIVOCALLY ACCEPT, AND AGREE TO BE BOUND BY, ALL OF THE TERMS AND CONDITIONS OF
# THIS AGREEMENT. IF YOU DO NOT AGREE, DO NOT DOWNLOAD, INSTALL, COPY, DISTRIBUTE OR USE THE DATA FILES OR SOFTWARE.
#
# Permission is hereby granted, free of charge, to any person obtaining a copy of data files and any associated
# documentation (the "Data Files") or software and any associated documentation (the "Software") to deal in the Data
# Files or Software without restriction, including without limitation the rights to use, copy, modify, merge, publish,
# distribute, and/or sell copies of the Data Files or Software, and to permit persons to whom the Data Files or Software
# are furnished to do so, provided that either (a) this copyright and permission notice appear with all copies of the
# Data Files or Software, or (b) this copyright and permission notice appear in associated Documentation.
#
# THE DATA FILES AND SOFTWARE ARE PROVIDED "AS IS", WITHOUT WARRANTY OF ANY KIND, EXPRESS OR IMPLIED, INCLUDING BUT NOT
# LIMITED TO THE WARRANTIES OF MERCHANTABILITY, FITNESS FOR A PARTICULAR PURPOSE AND NONINFRINGEMENT OF THIRD PARTY
# RIGHTS.
#
# IN NO EVENT SHALL THE COPYRIGHT HOLDER OR HOLDERS INCLUDED IN THIS NOTICE BE LIABLE FOR ANY CLAIM, OR ANY SPECIAL
# INDIRECT OR CONSEQUENTIAL DAMAGES, OR ANY DAMAGES WHATSOEVER RESULTING FROM LOSS OF USE, DATA OR PROFITS, WHETHER IN
# AN ACTION OF CONTRACT, NEGLIGENCE OR OTHER TORTIOUS ACTION, ARISING OUT OF OR IN CONNECTION WITH THE USE OR
# PERFORMANCE OF THE DATA FILES OR SOFTWARE.
#
# Except as contained in this notice, the name of a copyright holder shall not be used in advertising or otherwise to
# promote the sale, use or other dealings in these Data Files or Software without prior written authorization of the
# copyright holder.
#
# SPDX-License-Identifier: Unicode-3.0

# ruff: noqa: RUF001

from typing import Final

SPELLINGS: Final = {
    "": (
        "ʹʺʻʼʽˈˋ‘’‚‛“”„‟′″〝〞＂＇«»‹›‐‑‒–—―︱︲﹘﹣－¡¿˂˃˄ˆː˜‖․‥…‼⁄"
        "⁅⁆⁇⁈⁉⁎←→↔￩￫、。〈〉《》〔〕〘〙〚〛︐︑︒︓︔︕︖︙︰︵︶︷︸︹︺︽︾︿﹀﹇﹈﹐﹑﹒﹔﹕﹖"
        "﹗﹙﹚﹛﹜﹝﹞﹟﹠﹡﹢﹤﹥﹦﹨﹩﹪﹫！＃＄％＆（）＊＋，．／：；＜＝＞？＠［＼］＾＿｀｛｜｝～｟｠｡"
        "､±×÷˖˗−∕∖∣∥≪≫⦅⦆⩴⩵⩶"
    ),
    "0": "🄀🄁〇０",
    "03": "↉",
    "1": "⅟⑴⒈🄂１",
    "10": "⑽⒑",
    "11": "⑾⒒",
    "110": "⅒",
    "12": "½⑿⒓",
    "13": "⅓⒀⒔",
    "14": "¼⒁⒕",
    "15": "⅕⒂⒖",
    "16": "⅙⒃⒗",
    "17": "⅐⒄⒘",
    "18": "⅛⒅⒙",
    "19": "⅑⒆⒚",
    "2": "⑵⒉🄃２",
    "20": "⒇⒛",
    "23": "⅔",
    "25": "⅖",
    "3": "⑶⒊🄄３",
    "34": "¾",
    "35": "⅗",
    "38": "⅜",
    "4": "⑷⒋🄅４",
    "45": "⅘",
    "5": "⑸⒌🄆５",
    "56": "⅚",
    "58": "⅝",
    "6": "⑹⒍🄇６",
    "7": "⑺⒎🄈７",
    "78": "⅞",
    "8": "⑻⒏🄉８",
    "9": "⑼⒐🄊９",
    "a": "ȺᴀᶏẚⱥＡａ⒜🄐",
    "aa": "Ꜳꜳ",
    "ac": "℀",
    "ae": "Ææᴁ",
    "am": "㏂㏟",
    "ao": "Ꜵꜵ",
    "as": "℁",
    "au": "Ꜷꜷ㍳",
    "av": "ꜸꜹꜺꜻ",
    "ay": "Ꜽꜽ",
    "b": "ƀƁƂƃɃɓʙᴃᵬᶀＢｂℬ⒝🄑",
    "bar": "㍴",
    "bq": "㏃",
    "c": "ƇƈȻȼɕᴄꞒꞓＣｃ©ℂℭ⒞🄒Ⅽⅽ",
    "cal": "㎈",
    "cc": "㏄",
    "cd": "㏅",
    "ce": "₠",
    "ckg": "㏆",
    "cm": "㎝",
    "co": "℅㏇",
    "cr": "₢",
    "cu": "℆",
    "d": "ÐðĐđƉƊƋƌȡɖɗᴅᴆᵭᶁᶑꝱꝹꝺＤｄⅅⅆ⒟🄓Ⅾⅾ",
    "da": "㍲",
    "db": "ȸ㏈",
    "dm": "㍷",
    "dz": "ǄǅǆǱǲǳʣʥ",
    "e": "ƐɆɇɛᴇᶒᶓⱸＥｅℯℰⅇ⒠🄔",
    "f": "ƑƒᵮᶂꜰꝻꝼＦｆℱ⒡🄕",
    "fax": "℻",
    "ff": "ﬀ",
    "ffi": "ﬃ",
    "ffl": "ﬄ",
    "fi": "ﬁ",
    "fl": "ﬂ",
    "fm": "㎙",
    "fr": "₣",
    "g": "ƓǤǥɠɡɢʛᶃꞠꞡＧｇℊ⒢🄖",
    "gb": "㎇",
    "ghz": "㎓",
    "gpa": "㎬",
    "gy": "㏉",
    "h": "ĦħɦɧʜⱧⱨꞪＨｈℋℍℎ⒣🄗",
    "ha": "㏊",
    "hp": "㏋",
    "hpa": "㍱",
    "hv": "ƕ",
    "hz": "㎐",
    "i": "ıƖƗɨɪᵻᶖＩｉℐℑℹⅈ⒤🄘Ⅰⅰ",
    "ii": "Ⅱⅱ",
    "iii": "Ⅲⅲ",
    "ij": "Ĳĳ",
    "in": "㏌",
    "iu": "㍺",
    "iv": "Ⅳⅳ",
    "ix": "Ⅸⅸ",
    "j": "ȷɈɉɟʝᴊＪｊⅉ⒥🄙",
    "k": "ƘƙᴋᶄⱩⱪꝀꝁꝂꝃꝄꝅꞢꞣＫｋ⒦🄚",
    "ka": "㎄",
    "kb": "㎅",
    "kcal": "㎉",
    "kg": "㎏",
    "khz": "㎑",
    "kk": "㏍",
    "km": "㎞㏎",
    "kpa": "㎪",
    "kt": "㏏",
    "kv": "㎸",
    "kw": "㎾",
    "l": "ĿŀŁłƚȴȽɫɬɭʟᴌᶅⱠⱡⱢꝆꝇꝈꝉꝲＬｌ₤ℒℓ⒧🄛Ⅼⅼ",
    "lj": "Ǉǈǉ",
    "ll": "Ỻỻ",
    "lm": "㏐",
    "ln": "㏑",
    "log": "㏒",
    "ls": "ʪ",
    "lx": "㏓",
    "lz": "ʫ",
    "m": "ɱᴍᵯᶆⱮꝳＭｍℳ⒨🄜Ⅿⅿ",
    "ma": "㎃",
    "mb": "㎆㏔",
    "mg": "㎎",
    "mhz": "㎒",
    "mil": "㏕",
    "mm": "㎜",
    "mol": "㏖",
    "mpa": "㎫",
    "ms": "㎧㎳",
    "mv": "㎷㎹",
    "mw": "㎽㎿",
    "n": "ŉŊŋƝƞȵɲɳɴᵰᶇꝴꞐꞑꞤꞥＮｎℕ⒩🄝",
    "na": "㎁",
    "nf": "㎋",
    "nj": "Ǌǋǌ",
    "nm": "㎚",
    "no": "№",
    "ns": "㎱",
    "nv": "㎵",
    "nw": "㎻",
    "o": "ØøᴏⱺꝊꝋꝌꝍＯｏℴ⒪🄞",
    "oe": "Œœɶ",
    "oi": "Ƣƣ",
    "oo": "Ꝏꝏ",
    "ov": "㍵",
    "p": "ƤƥᴘᵱᵽᶈⱣꝐꝑꝒꝓꝔꝕＰｐ℗℘ℙ⒫🄟",
    "pa": "㎀㎩",
    "pc": "㍶",
    "pf": "㎊",
    "ph": "㏗",
    "pm": "㏘",
    "ppm": "㏙",
    "pr": "㏚",
    "ps": "㎰",
    "pts": "₧",
    "pv": "㎴",
    "pw": "㎺",
    "q": "ĸʠꝖꝗꝘꝙＱｑℚ⒬🄠",
    "qp": "ȹ",
    "r": "ɌɍɼɽɾʀᵲᵳᶉⱤꝵꝶꞦꞧＲｒ®ℛℜℝ⒭🄡",
    "rad": "㎭",
    "rads": "㎮",
    "rs": "₹",
    "rx": "℞",
    "s": "ſȿʂᵴᶊẜẝⱾꜱꞨꞩＳｓ⒮🄢",
    "sr": "㏛",
    "ss": "ßẞ",
    "st": "ﬅﬆ",
    "sv": "㏜",
    "t": "ŦŧƫƬƭƮȶȾʈᴛᵵⱦꝷꞆꞇＴｔ⒯🄣",
    "tel": "℡",
    "th": "ÞþᵺꝤꝥꝦꝧ",
    "thz": "㎔",
    "tl": "₺",
    "ts": "ʦ",
    "u": "ɄʉᴜᵾᶙＵｕ⒰🄤",
    "ue": "ᵫ",
    "v": "ƲʋᴠᶌỼỽⱱⱴꝞꝟＶｖ⒱🄥Ⅴⅴ",
    "vi": "Ⅵⅵ",
    "vii": "Ⅶⅶ",
    "viii": "Ⅷⅷ",
    "vm": "㏞",
    "vy": "Ꝡꝡ",
    "w": "ᴡⱲⱳＷｗ⒲🄦",
    "wb": "㏝",
    "x": "ᶍＸｘℌ⒳🄧Ⅹⅹ",
    "xi": "Ⅺⅺ",
    "xii": "Ⅻⅻ",
    "y": "ƳƴɎɏʏỾỿＹｙ⒴🄨",
    "z": "ƵƶȤȥɀʐʑᴢᵶᶎⱫⱬⱿＺｚℤℨ⒵🄩",
}
"""The characters that are read as each string."""
